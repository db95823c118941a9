package rehearsal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
)

// writebackBytes is the growth of the write-ahead log after which its pages are sent to the disk. Otherwise the first
// sync after the commit would delay those of the Raft log for seconds.
const writebackBytes = 4 << 20

// TempBytes counts the temporary files of a writer. It implements sqlite.TempSpace, and refuses nothing.
type TempBytes struct{ bytes atomic.Int64 }

func (t *TempBytes) Take(bytes int64) error {
	t.bytes.Add(bytes)
	return nil
}

func (t *TempBytes) Free(bytes int64) { t.bytes.Add(-bytes) }

// room bounds the disk space of a rehearsal. It must leave as much space as it has taken, because the checkpoint writes
// its pages again. So a write that never ends fails while the other databases still have room.
type room struct {
	config *Config
	// log is the path of the write-ahead log, and before its size at the beginning.
	log    string
	before int64
	limits model.Settings
}

// newRoom returns the room for what a writer changes from now on.
func newRoom(config *Config, w *writer.Writer) (_ *room, err error) {
	m := &room{config: config, log: config.LogFile(), limits: w.State.Limits}
	m.before, err = m.growth()
	return m, err
}

// NewRoom implements txn.Config.NewRoom: a transaction has the same room as the rehearsal of its commit.
func (rn *Runner) NewRoom(w *writer.Writer) (txn.Room, error) {
	m, err := newRoom(&rn.config, w)
	return m.check, err
}

// growth returns the bytes by which the write-ahead log has grown.
func (m *room) growth() (int64, error) {
	info, err := os.Stat(m.log)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return info.Size() - m.before, nil
}

// check implements txn.Room.
func (m *room) check(usesReserve bool) error {
	reserve := m.config.Limits.Disk.Reserve
	if usesReserve {
		reserve = 0
	}
	changed, err := m.growth()
	temp, maxTemp := m.config.Temp.bytes.Load(), m.config.MaxTempBytes
	switch {
	case err != nil:
		return err
	case m.limits.MaxBytesSet && changed > m.limits.MaxBytes:
		return m.limits.TooManyBytes()
	case maxTemp != 0 && temp > maxTemp:
		limit := model.TooLarge("--temp-max-bytes", maxTemp, "bytes in temporary files")
		return fmt.Errorf("%w: %w", files.ErrTempSpace, limit)
	}
	// A node that cannot learn its space logs that.
	if free, err := m.config.Limits.Disk.Free(); err == nil && free-reserve < max(changed, temp) {
		return fmt.Errorf("%w: it has written %d MiB and needs as much again, but %d MiB are free, "+
			"of which %d are reserved (limit disk.reserve)",
			files.ErrTrialSpace, max(changed, temp)>>20, free>>20, reserve>>20)
	}
	return nil
}

// watch checks the room until stop is closed, and calls fail if it is exceeded.
func (m *room) watch(usesReserve bool, stop <-chan struct{}, fail func(error)) {
	ticker := time.NewTicker(txn.RoomInterval)
	defer ticker.Stop()
	for sent := int64(0); ; {
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		if err := m.check(usesReserve); err != nil {
			fail(err)
			return
		}
		if changed, err := m.growth(); err == nil && changed-sent >= writebackBytes {
			sent = changed
			if err := files.StartWriteback(m.log); err != nil {
				m.config.Log.Debug("the next checkpoint has to write the whole write-ahead log of SQLite", "err", err)
			}
		}
	}
}

// release frees the space of frames that were rolled back. SQLite would keep it until no read uses the log. The caller
// holds the writer's lock, and nothing was committed since newRoom.
func (m *room) release() error {
	changed, err := m.growth()
	if err != nil || changed <= 0 {
		return err
	}
	return os.Truncate(m.log, m.before)
}
