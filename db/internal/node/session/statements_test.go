package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// splitter prepares texts whose statements end with a semicolon. It refuses the statement "bad", and gives "?" a parameter.
type splitter struct{ prepared []string }

func (p *splitter) Next(_ context.Context, text string) (model.Piece, string, error) {
	sql, rest, _ := strings.Cut(text, ";")
	p.prepared = append(p.prepared, sql)
	switch sql {
	case "":
		return model.Piece{Class: model.Empty}, rest, nil
	case "bad":
		return model.Piece{}, "", errors.New("syntax error")
	case "?":
		return model.Piece{Class: model.Read, SQL: sql, Parameters: []string{""}}, rest, nil
	}
	return model.Piece{Class: model.Read, SQL: sql}, rest, nil
}

func statementsOf(in store.Preparer, texts ...string) statements {
	all := statements{in: in}
	for _, text := range texts {
		all.texts = append(all.texts, &sqlpb.Statement{Sql: text})
	}
	return all
}

func TestStatements(t *testing.T) {
	for _, test := range []struct {
		texts []string
		want  string // index:statement, with ! if it is alone, and the error with its place
	}{
		{[]string{"", ";;"}, ""},
		{[]string{"a;"}, "0:a! "},
		{[]string{";a"}, "0:a "},
		{[]string{"a", ""}, "0:a "},
		{[]string{"a;;b", "", "c"}, "0:a 0:b 2:c "},
		{[]string{"a", "b;bad;c", "d"}, "0:a 1:b syntax error in 1:bad;c"},
	} {
		all, got := statementsOf(new(splitter), test.texts...), ""
		for all.next(t.Context()) {
			got += fmt.Sprintf("%d:%s%s ", all.index(), all.piece.SQL, map[bool]string{true: "!"}[all.alone()])
		}
		if e := all.failed; e != nil {
			got += fmt.Sprintf("%s in %d:%s", e.Message, e.Statement, e.SQL)
		}
		if got != test.want {
			t.Errorf("%q: got %q, want %q", test.texts, got, test.want)
		}
	}
}

// A statement is not prepared before it is reached, and none after the request has ended.
func TestStatementsStop(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	in := new(splitter)
	all := statementsOf(in, "a;b")
	for all.next(ctx) {
		cancel()
	}
	if all.failed == nil || all.failed.Class != sqlpb.Class_CLASS_CANCELLED || !slices.Equal(in.prepared, []string{"a"}) {
		t.Errorf("prepared %q, and ended with %v", in.prepared, all.failed)
	}
}

// The statements of a text take its arguments in order, and each text has its own.
func TestStatementArguments(t *testing.T) {
	all := statementsOf(new(splitter), "?;?", "?")
	all.texts[0].Args, all.texts[1].Args = wire.AppendRow(nil, []any{int64(1), int64(2)}), wire.AppendRow(nil, []any{int64(3)})
	for want := int64(1); want <= 3; want++ {
		if !all.next(t.Context()) {
			t.Fatalf("statement %d is missing: %v", want, all.failed)
		}
		if row, err := all.arguments(); err != nil || !bytes.Equal(row, wire.AppendInteger(nil, want)) {
			t.Errorf("statement %d has the arguments %x, %v", want, row, err)
		}
	}
}
