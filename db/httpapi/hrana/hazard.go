package hrana

import (
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/httpapi/internal/stateless"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// checkLosses returns the refusal of a step that depends on a lost pragma, or the error of the check.
func (s *stream) checkLosses(ctx context.Context, step *runStep) error {
	h, err := s.guard().Check(ctx, step.sql, step.args)
	switch h.Effect {
	case stateless.DropActs:
		return s.refuseAction(fmt.Sprintf("dropping the table %q", h.Table), h.Name)
	case stateless.WriteActs:
		return s.refuseAction("the statement", h.Name)
	case stateless.RenameRewrites:
		return &failure{Code: codeInput, Message: fmt.Sprintf("renaming the table %q may change the %s %q, because PRAGMA "+
			"legacy_alter_table=on lasts only until its stream is closed; the statement was not executed: send it in one request "+
			"with the pragmas that it needs; if the %[2]s should change, send PRAGMA legacy_alter_table=off", h.Table, h.Kind, h.Name)}
	}
	return err
}

// mayDepend reports whether checkLosses may refuse one of some steps after those before it were executed.
func (s *stream) mayDepend(ctx context.Context, steps []runStep) (bool, error) {
	guard := s.guard()
	if !guard.HasLoss() {
		return false, nil
	}
	for i := range steps {
		if sqltext.ParseHead(steps[i].sql).ChangesSchema() {
			return true, nil
		}
		if children, err := guard.ActedOn(ctx, steps[i].sql, steps[i].args); err != nil || len(children) > 0 {
			return true, err
		}
	}
	return false, nil
}

// refuseAction returns the refusal of an action that may change rows of a table.
func (s *stream) refuseAction(action, child string) error {
	return &failure{Code: codeInput, Message: fmt.Sprintf("%s may delete or change rows of %q, because PRAGMA foreign_keys=off "+
		"lasts only until its stream is closed; the statement was not executed: send the pragma in one request with it, or "+
		"repeat it after `rsqld set %s=off` (to repeat a rebuild, first drop its new table); if the rows should change, "+
		"send PRAGMA foreign_keys=on", action, child, model.ForeignKeysSetting(s.conn.Database()))}
}
