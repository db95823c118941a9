package wal

import (
	"errors"

	"github.com/rsqld/rsqld/raft"
)

// Inspection describes the files of a log, which may be damaged.
type Inspection struct {
	// Cluster and Node identify the owner of the log.
	Cluster [16]byte
	Node    raft.ID
	// Segments are the files, by sequence.
	Segments []InspectedSegment
	// Parts are the readable parts of the log in order. An undamaged log has one part. Damage between two parts may
	// have truncated entries of the first one.
	Parts []InspectedPart
	// Needed is the entry up to which the state machine must have applied the log, so that no entry is missing. All
	// entries after it are readable. In an undamaged log it is the entry before the first one.
	Needed raft.EntryID
	// HardState is the newest readable hard state.
	HardState raft.HardState
	// Configuration is the newest readable configuration. Its index is zero if there is none.
	Configuration raft.ConfigurationAt
	// TornBytes is the size of an incomplete last write, which was never acknowledged. Open removes it.
	TornBytes int64
	// Damage is the first damage, or nil. EndUnknown is the reason why the end of the log is unknown, or nil. Repair
	// refuses a log whose end is unknown.
	Damage     *CorruptionError
	EndUnknown error
}

// InspectedSegment describes a file.
type InspectedSegment struct {
	Name string
	// First and Last are the first and the last index in its valid records, including truncated entries. They are zero
	// if there are none.
	First, Last raft.Index
	// Records is the number of valid records, Bytes the size of the file.
	Records int
	Bytes   int64
	// Dead is set if the log begins with a later segment. The next Open removes the file.
	Dead bool
	// Err describes an invalid header or length, or is nil. It does not describe damaged records.
	Err error
}

// InspectedPart is a contiguous part of a log.
type InspectedPart struct {
	// Base is the entry before the first one, Last the last one.
	Base, Last raft.EntryID
	Terms      []raft.TermRun
}

// Inspect reads a log without changing it. No process may use the log: a write in progress would look like damage.
// Inspect returns ErrNoLog if there is no log. Other errors report a failure of the disk, or files that do not belong
// to one log.
func Inspect(files Files, dir string) (i Inspection, err error) {
	o, err := Options{Files: files, Dir: dir}.withDefaults()
	if err != nil {
		return i, err
	}
	w := newWAL(o)
	w.anyNode = true
	v, err := newSurvey(w)
	defer func() { err = errors.Join(err, v.close()) }()
	if err != nil {
		return i, err
	}
	i = Inspection{
		Cluster: w.options.Cluster, Node: w.options.Node, HardState: v.tip.hard, TornBytes: v.torn,
		Configuration: v.configuration(), Damage: v.damage, EndUnknown: v.endUnknown,
	}
	for _, s := range v.dead {
		size, err := s.file.Size()
		if err != nil {
			return i, err
		}
		i.Segments = append(i.Segments, InspectedSegment{Name: s.name, Bytes: size, Dead: true, Err: s.damage})
	}
	for _, s := range v.live {
		i.Segments = append(i.Segments, InspectedSegment{Name: s.name, First: s.first, Last: s.last, Records: s.records,
			Bytes: s.bytes, Err: s.damage})
	}
	for _, e := range v.epochs {
		i.Parts = append(i.Parts, InspectedPart{Base: e.base, Last: e.last, Terms: e.runs})
	}
	if len(v.epochs) > 0 {
		oldest := v.chain()[0]
		i.Needed = oldest.epoch.base
	}
	return i, nil
}

// OnlyVoter reports whether the node is the only voter of the newest readable configuration.
func (i *Inspection) OnlyVoter() bool { return onlyVoter(i.Configuration.Configuration, i.Node) }

func onlyVoter(c raft.Configuration, id raft.ID) bool {
	return len(c.Voters) == 1 && c.Voters[0] == id && !c.Joint()
}
