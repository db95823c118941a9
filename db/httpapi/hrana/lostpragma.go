package hrana

import (
	"cmp"
	"context"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/stateless"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Some tools send each statement on a stream of its own, and expect a pragma to last as on a file. It is not refused, because
// most statements after it do not need it. The node remembers that it is lost, and refuses those that do, see hazard.go.

const foreignKeys, legacyAlterTable = stateless.ForeignKeys, stateless.LegacyAlterTable

func (s *stream) guard() stateless.Guard {
	return stateless.Guard{
		Conn: s.conn, Losses: s.losses, User: s.user, Database: s.database, Owns: s.ownsPragma, Continued: s.continued,
	}
}

func (s *stream) pragma(name string) stateless.Pragma { return s.guard().Pragma(name) }

func (s *stream) ownsPragma(name string) bool {
	_, own := s.pragmas[name]
	return own || s.interactive
}

// notePragmas follows a statement that has succeeded. A pragma replaces a lost one, as it would on a file.
func (s *stream) notePragmas(sql string) {
	switch h, name := sqltext.ParseHead(sql), sqltext.PragmaWithValue(sql); {
	case s.interactive: // its client keeps the pragmas
	case name == legacyAlterTable, name == foreignKeys && s.conn.Transaction() == driver.TxNone:
		if s.pragmas == nil {
			s.pragmas = make(map[string]bool)
		}
		s.pragmas[name] = false
		s.losses.Remove(s.pragma(name))
	case len(s.pragmas) > 0 && (h.ChangesRows() || h.ChangesSchema()):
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
	last, lastErr := stateless.PragmaValues(ctx, s.conn, driver.LevelLocal) // the end of a stream needs no quorum
	resetErr := s.conn.Reset(ctx)
	first, firstErr := stateless.PragmaValues(ctx, s.conn, driver.LevelLocal)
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
