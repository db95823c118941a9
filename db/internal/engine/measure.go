package engine

import (
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// measurement is the size of a database that a limit would apply to.
type measurement struct {
	of    measuredState
	bytes int64
}

// measuredState identifies the conditions of a measurement.
type measuredState struct {
	generation *files.Generation
	applied    raft.Index
	version    uint32
}

// knownSize returns the size that a limit applies to, if the file need not be read for it.
func (e *Engine) knownSize() (_ measurement, isKnown bool) {
	s := e.State()
	now := measuredState{e.generation.Load(), s.Base.Applied.Index, s.Execution.Version}
	if s.LimitsContent() && s.Content != (system.Content{}) {
		return measurement{now, s.Content.Bytes}, true
	}
	if last := e.measured.Load(); last != nil && last.of == now {
		return *last, true
	}
	return measurement{of: now}, false
}

// measure completes and stores a measurement. The connection must have no open transaction.
func (e *Engine) measure(conn *sqlite.Conn, m measurement) (_ int64, err error) {
	if err := model.Exec(conn, "BEGIN"); err != nil {
		return 0, err
	}
	if model.LimitedContent.In(m.of.version) {
		var c system.Content
		c, err = system.MeasureContent(conn)
		m.bytes = c.Bytes
	} else {
		m.bytes, err = system.UsedBytes(conn)
	}
	if !conn.Autocommit() {
		conn.ClearInterrupt()
		err = errors.Join(err, model.Exec(conn, "ROLLBACK"))
	}
	if err == nil {
		e.measured.Store(&m)
	}
	return m.bytes, err
}

// LimitedSize returns the size of a database that its limit applies to, also if it has no limit. It opens a closed
// database for a moment if it has not been measured since the start or since a snapshot.
func (s *Set) LimitedSize(id model.DatabaseID) (bytes int64, err error) {
	loaded := s.engine(id)
	wasClosed := id != model.DefaultID && (loaded == nil || !loaded.isOpen.Load())
	e, err := s.Engine(id)
	if err != nil {
		return 0, err
	}
	m, isKnown := e.knownSize()
	if wasClosed && (loaded == nil || !isKnown) {
		defer s.open.closeIfIdle(e)
	}
	if isKnown {
		return m.bytes, nil
	}
	err = e.reads.Inspect(func(conn *sqlite.Conn) (err error) {
		bytes, err = e.measure(conn, m)
		return err
	})
	return bytes, err
}
