package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// An excerpt repeats the entries of a span that have created or dropped a database, so that a reader finds them without reading
// the log. It has the form of a span in which all other entries are empty. No restore needs it. The names of databases are
// content: they must not appear in the names of objects, which are not encrypted.

// Event is the creation or the drop of a database.
type Event struct {
	Index raft.Index
	Time  time.Time
	Drop  bool
	// Database and Name identify the database. Several databases can have had the same name.
	Database model.DatabaseID
	Name     string
}

// eventOf returns what an entry attempts, if it is an Event.
func eventOf(entry raft.Entry) (Event, bool) {
	if !model.HasField(entry, eventFields()...) { // spares the leader from decoding every command again
		return Event{}, false
	}
	c, err := command.Decode(entry.Data)
	if err != nil {
		return Event{}, false // no node has executed it
	}
	e := Event{Index: entry.ID.Index, Time: time.Unix(0, c.Time).UTC()}
	switch body := c.Body.(type) {
	case *commandpb.Command_CreateDatabase:
		if body.CreateDatabase.GetUnfinished() {
			return Event{}, false
		}
		e.Database, e.Name = model.DatabaseID(e.Index), body.CreateDatabase.GetName()
	case *commandpb.Command_FinishDatabase:
		e.Database, e.Name = model.DatabaseID(body.FinishDatabase.GetId()), body.FinishDatabase.GetName()
	case *commandpb.Command_DropDatabase:
		e.Database, e.Name, e.Drop = model.DatabaseID(body.DropDatabase.GetId()), body.DropDatabase.GetName(), true
	}
	return e, e.Database != model.DefaultID && !model.Database{Name: e.Name}.IsUnfinished()
}

var eventFields = sync.OnceValue(func() []protowire.Number {
	fields := new(commandpb.Command).ProtoReflect().Descriptor().Fields()
	return []protowire.Number{
		fields.ByName("create_database").Number(), fields.ByName("finish_database").Number(),
		fields.ByName("drop_database").Number(),
	}
})

// excerptOf returns the excerpt of applied entries, or nil if it is empty. The log has no results, so the present databases
// show which entries have succeeded. The creation of a database that is dropped by now is left out: its id tells the entry.
func excerptOf(entries []raft.Entry, databases func() []model.Database) (excerpt *archivepb.Log) {
	databases = sync.OnceValue(databases)
	for _, entry := range entries {
		e, is := eventOf(entry)
		if !is || e.Drop == slices.ContainsFunc(databases(), func(d model.Database) bool { return d.ID == e.Database }) {
			continue
		}
		if excerpt == nil {
			excerpt = &archivepb.Log{First: uint64(e.Index)}
		}
		for excerpt.First+uint64(len(excerpt.Entries)) < uint64(e.Index) {
			excerpt.Entries = append(excerpt.Entries, new(archivepb.Entry))
		}
		excerpt.Entries = append(excerpt.Entries, encodeEntry(entry))
	}
	return excerpt
}

// Events returns the creations and drops of databases that have not expired, the oldest first. Those in a Gap may be missing.
// The log has no results, so a second drop of a database, which has failed, is listed if the first one is missing or has expired.
// If objects cannot be read, it returns their errors and the events of the others.
func (h *History) Events(ctx context.Context, store Store) ([]Event, error) {
	const readers = 16 // there can be an object for each of thousands of databases
	found, errs := make([][]Event, len(h.excerpts)), make([]error, readers)
	var reading sync.WaitGroup
	for first := range readers {
		reading.Go(func() {
			for i := first; i < len(found); i += readers {
				var err error
				if found[i], err = readExcerpt(ctx, store, h.excerpts[i]); errors.Is(err, fs.ErrNotExist) {
					continue // it has expired meanwhile
				}
				if errs[first] = errors.Join(errs[first], err); err != nil && !errors.Is(err, ErrDamaged) {
					return
				}
			}
		})
	}
	reading.Wait()
	events := slices.Concat(found...)
	slices.SortFunc(events, func(a, b Event) int { return cmp.Compare(a.Index, b.Index) })
	seen := make(map[Event]bool)
	return slices.DeleteFunc(events, func(e Event) (repeated bool) { // by another leader, or by a second drop that has failed
		key := Event{Database: e.Database, Drop: e.Drop}
		repeated, seen[key] = seen[key], true
		return repeated
	}), errors.Join(errs...)
}

func readExcerpt(ctx context.Context, store Store, excerpt Span) (events []Event, err error) {
	err = readSpan(ctx, store, excerpt, new(Program), func(piece *archivepb.Log) error {
		for _, entry := range entriesOf(piece) {
			if e, is := eventOf(entry); is {
				events = append(events, e)
			}
		}
		return nil
	})
	return events, err
}
