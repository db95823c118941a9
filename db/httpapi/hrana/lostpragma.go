package hrana

import (
	"cmp"
	"context"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/stateless"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Some tools send each statement on a stream of its own, and expect a pragma to last as on a file. It is not refused, because
// most statements after it do not need it. The node remembers that it is lost, and refuses those that do, see rebuild.go.

const foreignKeys, legacyAlterTable = stateless.ForeignKeys, stateless.LegacyAlterTable

func (s *stream) pragma(name string) stateless.Pragma {
	return stateless.Pragma{User: s.user, Database: s.database, Name: name}
}

// lostPragma returns the loss of a pragma that the stream has not set itself.
func (s *stream) lostPragma(name string) (stateless.Loss, bool) {
	if _, own := s.pragmas[name]; own || s.interactive {
		return stateless.Loss{}, false
	}
	return s.losses.Get(s.pragma(name))
}

// lacksKeysOff reports whether PRAGMA foreign_keys=off is lost. The loss ends if foreign keys are now off by default: a tool
// sends no further pragma then, and the loss must not return with the former default.
func (s *stream) lacksKeysOff(ctx context.Context) (bool, error) {
	if _, isLost := s.lostPragma(foreignKeys); !isLost {
		return false, nil
	}
	values, err := pragmaValues(ctx, s.conn, driver.LevelLinearizable)
	if err == nil && values[foreignKeys] == stateless.ProtectiveValues[foreignKeys] {
		s.losses.Remove(s.pragma(foreignKeys))
		return false, nil
	}
	return true, err
}

// notePragmas follows a statement that has succeeded. A pragma replaces a lost one, as it would on a file.
func (s *stream) notePragmas(sql string) {
	switch name := sqltext.PragmaWithValue(sql); {
	case s.interactive: // its client keeps the pragmas
	case name == legacyAlterTable, name == foreignKeys && s.conn.Transaction() == driver.TxNone:
		if s.pragmas == nil {
			s.pragmas = make(map[string]bool)
		}
		s.pragmas[name] = false
		s.losses.Remove(s.pragma(name))
	case len(s.pragmas) > 0 && (changesRows(sql) || changesSchema(sql)):
		for name := range s.pragmas {
			s.pragmas[name] = true
		}
	}
}

// suspectPragmas makes all pragmas of a stream count as lost until losePragmas has read their values, for which its client does not wait.
func (s *stream) suspectPragmas() {
	s.suspected = true
	for name, used := range s.pragmas {
		s.losses.Add(s.pragma(name), used)
	}
}

// losePragmas records the pragmas of a stream that the node does not keep. A stream token may still contain their values, but
// the node would not notice its end. losePragmas leaves the session in the state of a new one.
func (h *handler) losePragmas(ctx context.Context, s *stream) {
	if len(s.pragmas) == 0 {
		return
	}
	last, lastErr := pragmaValues(ctx, s.conn, driver.LevelLocal) // the end of a stream needs no quorum
	resetErr := s.conn.Reset(ctx)
	first, firstErr := pragmaValues(ctx, s.conn, driver.LevelLocal)
	err := cmp.Or(lastErr, resetErr, firstErr)
	if err != nil {
		h.Logger.Debug("the pragmas of a closed stream are unknown, and count as lost", "err", err)
	}
	for name, used := range s.pragmas {
		if err != nil || last[name] == stateless.ProtectiveValues[name] && last[name] != first[name] {
			s.losses.Add(s.pragma(name), used)
		} else if s.suspected {
			s.losses.Remove(s.pragma(name))
		}
	}
}

// pragmaValues returns the values of the pragmas in a session.
func pragmaValues(ctx context.Context, conn *driver.Conn, level driver.Level) (map[string]string, error) {
	rows, err := stateless.QueryTextsAt(ctx, conn, level, "PRAGMA "+foreignKeys+"; PRAGMA "+legacyAlterTable)
	if err != nil {
		return nil, err
	}
	return map[string]string{foreignKeys: rows[0][0], legacyAlterTable: rows[1][0]}, nil
}
