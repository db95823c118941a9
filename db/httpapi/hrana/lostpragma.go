package hrana

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Some tools send each statement on a stream of its own, and expect a pragma to last as on a file. It is not refused, because
// most statements after it do not need it. The node remembers that it is lost, and refuses those that do, see rebuild.go.

// lostPragmaTime is how long a node remembers a lost pragma.
const lostPragmaTime = 10 * time.Minute

const foreignKeys, legacyAlterTable = "foreign_keys", "legacy_alter_table"

// protectiveValues contains for each pragma the value that makes statements change less.
var protectiveValues = map[string]string{foreignKeys: "0", legacyAlterTable: "1"}

// loss describes a pragma that had its protective value when its stream was closed.
type loss struct {
	at time.Time
	// used reports that the stream has written after the pragma, so its client may know how long a pragma lasts.
	used bool
}

// clientPragma is a pragma of all streams of a user in a database.
type clientPragma struct{ user, database, name string }

// lostPragmas contains the losses at a node.
type lostPragmas struct {
	mu     sync.Mutex
	losses map[clientPragma]loss
}

func (l *lostPragmas) add(p clientPragma, used bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.losses, func(_ clientPragma, old loss) bool { return time.Since(old.at) > lostPragmaTime })
	if l.losses == nil {
		l.losses = make(map[clientPragma]loss)
	}
	l.losses[p] = loss{time.Now(), used}
}

func (l *lostPragmas) remove(p clientPragma) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.losses, p)
}

func (l *lostPragmas) get(p clientPragma) (loss, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	found, ok := l.losses[p]
	return found, ok && time.Since(found.at) <= lostPragmaTime
}

// lostPragma returns the loss of a pragma that the stream has not set itself.
func (s *stream) lostPragma(name string) (loss, bool) {
	if _, own := s.pragmas[name]; own {
		return loss{}, false
	}
	return s.losses.get(clientPragma{s.user, s.database, name})
}

// lacksKeysOff reports whether PRAGMA foreign_keys=off is lost. The loss ends if foreign keys are now off by default: a tool
// sends no further pragma then, and the loss must not return with the former default.
func (s *stream) lacksKeysOff(ctx context.Context) (bool, error) {
	if _, isLost := s.lostPragma(foreignKeys); !isLost {
		return false, nil
	}
	values, err := pragmaValues(ctx, s.conn, driver.LevelLinearizable)
	if err == nil && values[foreignKeys] == protectiveValues[foreignKeys] {
		s.losses.remove(clientPragma{s.user, s.database, foreignKeys})
		return false, nil
	}
	return true, err
}

// notePragmas follows a statement that has succeeded. A pragma replaces a lost one, as it would on a file.
func (s *stream) notePragmas(sql string) {
	switch name := sqltext.PragmaWithValue(sql); {
	case name == legacyAlterTable, name == foreignKeys && s.conn.Transaction() == driver.TxNone:
		if s.pragmas == nil {
			s.pragmas = make(map[string]bool)
		}
		s.pragmas[name] = false
		s.losses.remove(clientPragma{s.user, s.database, name})
	case len(s.pragmas) > 0 && (changesRows(sql) || changesSchema(sql)):
		for name := range s.pragmas {
			s.pragmas[name] = true
		}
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
		if err != nil || last[name] == protectiveValues[name] && last[name] != first[name] {
			s.losses.add(clientPragma{s.user, s.database, name}, used)
		}
	}
}

// pragmaValues returns the values of the pragmas in a session.
func pragmaValues(ctx context.Context, conn *driver.Conn, level driver.Level) (map[string]string, error) {
	rows, err := queryTextsAt(ctx, conn, level, "PRAGMA "+foreignKeys+"; PRAGMA "+legacyAlterTable)
	if err != nil {
		return nil, err
	}
	return map[string]string{foreignKeys: rows[0][0], legacyAlterTable: rows[1][0]}, nil
}
