package restorefile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"

	"github.com/rsqld/rsqld/db/dump"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
)

// rehearse lets a writer open a prepared file, add all internal tables and commit, as each node will. The changed pages
// stay in memory.
func rehearse(path string, v model.Version) (err error) {
	conn, err := openPrepared(path, v)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	if err := conn.Exec("BEGIN"); err != nil {
		return err
	}
	overlay, err := sqlite.NewOverlay(conn, new(changedPages), math.MaxInt64)
	if err != nil {
		return err
	}
	defer overlay.Close()
	options := model.Options(v, sqlite.OverlayOptions(sqlite.NewClock(), overlay))
	options.Create, options.TempDir = true, filepath.Dir(path)
	w, err := writer.Open(path+".view", options, writer.Config{Clock: options.Clock, Inherit: func(*system.State) {}})
	if err == nil {
		err = errors.Join(w.CreateNamed([16]byte{1}, raft.EntryID{Term: 1, Index: 1}), w.Close())
	}
	failed, ok := errors.AsType[*sqlite.Error](err)
	if !ok || !model.Deterministic(failed) && !model.Damaged(failed) {
		return err
	}
	objects, err := readObjects(conn)
	if err != nil {
		return err
	}
	return fmt.Errorf("%w: a cluster cannot use its schema: %s; %s", model.ErrNotRestorable,
		cmp.Or(model.SchemaProblem(failed), failed.Message), cmp.Or(contentAdvice(objects), dropAdvice))
}

const dropAdvice = "drop that object with sqlite3 in a copy of the file"

// changedPages is a sqlite.OverlayFile in memory.
type changedPages []byte

func (p *changedPages) ReadAt(b []byte, offset int64) (int, error) {
	return bytes.NewReader(*p).ReadAt(b, offset)
}

func (p *changedPages) WriteAt(b []byte, offset int64) (int, error) {
	*p = append(*p, make([]byte, max(0, int(offset)+len(b)-len(*p)))...)
	return copy((*p)[offset:], b), nil
}

// contentAdvice tells how to rename each table f_content that is the external content of a full-text table f. It is
// empty if there is none.
func contentAdvice(objects []schemaRow) string {
	kinds := make(map[string]string)
	for _, o := range objects {
		kinds[sqltext.FoldName(o.name)] = o.kind
	}
	var advice []string
	for _, o := range objects {
		content, renamed := o.name+"_content", o.name+"_rows"
		module, s := sqltext.Module(o.sql)
		if module != "fts5" || kinds[sqltext.FoldName(content)] != "table" {
			continue
		}
		for kinds[sqltext.FoldName(renamed)] != "" {
			renamed += "_"
		}
		for before, t := s.Next(), s.Next(); t.Kind != sqltext.End; before, t = t, s.Next() {
			if name, _ := t.Name(); before.Text != "=" || sqltext.FoldName(name) != sqltext.FoldName(content) {
				continue
			}
			create := o.sql[:t.Pos] + dump.QuoteText(renamed) + o.sql[t.Pos+len(t.Text):]
			advice = append(advice, fmt.Sprintf("the table %q is read-only in a cluster, because SQLite takes it for "+
				"a shadow table of %s; to rename it, run this with `sqlite3 -cmd '.dbconfig defensive off'` on a copy "+
				"of the file:\nBEGIN; ALTER TABLE %s RENAME TO %s; DROP TABLE %[2]s; %[5]s; "+
				"INSERT INTO %[2]s(%[2]s) VALUES('rebuild'); COMMIT;",
				content, o.quoted(), sqltext.QuoteName(content), sqltext.QuoteName(renamed), create))
		}
	}
	return strings.Join(advice, "\n")
}
