package rowlock

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strconv"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A label estimates from the text of a statement which rows it uses. A wrong estimate costs a wait or a conflict.

// Only the first labelTokens tokens of a text count, and the first labelValues values of its conditions.
const (
	labelTokens = 1024
	labelValues = 16
)

var labelSeed = maphash.MakeSeed()

// label describes a text. table is the target of a write, or the first table that a query names.
type label struct {
	txn.Label
	table uint64
}

// labelOf returns the label of a text that can have a lock, and otherwise the zero label. Its Text ignores values. Its
// Rows consist of the table, and of the values in conditions with the names before them. Those of an INSERT
// consist of the table alone, and stand for its next id.
func labelOf(s *sqlpb.Statement) (l label) {
	head := sqltext.ParseHead(s.Sql)
	if !head.ChangesRows() && !head.Verb.Is("select") {
		return label{}
	}
	l.Inserts, l.table = head.Inserts(), hashFolded(head.Name)
	var (
		scanner     = sqltext.NewScanner(s.Sql)
		arguments   = argumentFinder{statement: s, numbers: make(map[string]int)}
		inCondition = sqltext.First(s.Sql).Is("with")
		previous    sqltext.Token
		column      uint64
		values      int
	)
	for range labelTokens {
		t := scanner.Next()
		if t.Kind == sqltext.End {
			break
		}
		index := arguments.pass(t)
		switch t.Kind {
		case sqltext.Parameter, sqltext.Number, sqltext.String, sqltext.Blob:
			if inCondition && !l.Inserts && values < labelValues {
				l.Rows += model.Mix(column, hashValue(t, s.Args, index)) // in any order
				values++
			}
		case sqltext.Word, sqltext.Name:
			name := hashName(t)
			l.Text = model.Mix(l.Text, name)
			switch {
			case t.Is("from", "where", "offset"):
				inCondition = true
			case t.Is("limit", "set", "returning"):
				inCondition = false
			case previous.Is("from", "update", "into"):
				if after := scanner; after.Next().Text == "." { // t is the schema
					scanner = after
					continue
				}
				l.table = cmp.Or(l.table, name)
			case !t.Is("in", "is"):
				column = name
			}
		}
		previous = t
	}
	if l.Inserts {
		l.Rows = 1 // unlike those of a read of the whole table
	}
	l.Rows = model.Mix(l.table, l.Rows)
	return l
}

// hashName ignores quotes and case.
func hashName(t sqltext.Token) uint64 {
	name, _ := t.Name()
	return hashFolded(name)
}

func hashFolded(name string) (hash uint64) {
	for i := range len(name) {
		hash = hash*131 + uint64(name[i]|('a'-'A'))
	}
	return hash
}

// hashValue hashes a literal, or the argument at an index. Integers and texts have the same hash in both forms.
func hashValue(t sqltext.Token, args []byte, index int) uint64 {
	var buffer [64]byte
	var packed []byte
	if t.Kind == sqltext.Parameter { // the execution reports a missing argument
		_, rest, _ := wire.CutRow(args, index)
		packed, _, _ = wire.CutRow(rest, 1)
	} else if text, is := t.Name(); is {
		packed = wire.AppendText(buffer[:0], text)
	} else if n, err := strconv.ParseInt(t.Text, 10, 64); err == nil {
		packed = wire.AppendInteger(buffer[:0], n)
	} else {
		return maphash.String(labelSeed, t.Text)
	}
	return maphash.Bytes(labelSeed, packed)
}

// argumentFinder assigns the parameters of a text to its arguments.
type argumentFinder struct {
	statement *sqlpb.Statement
	// taken counts the positional arguments of the earlier statements, and highest those of the current one.
	taken, highest int
	// numbers contains the parameters like $1 of the current statement, which take one argument for all their uses.
	numbers map[string]int
}

// pass must be called for each token. For a parameter, it returns the index of its argument.
func (f *argumentFinder) pass(t sqltext.Token) int {
	if t.Kind == sqltext.Semicolon {
		f.taken, f.highest = f.taken+f.highest, 0
		clear(f.numbers)
	}
	if t.Kind != sqltext.Parameter {
		return 0
	}
	if i := slices.Index(f.statement.Names, t.Text[1:]); i >= 0 {
		return i
	}
	number := f.highest + 1
	switch {
	case t.Text == "?":
	case t.Text[0] == '?':
		if n, err := strconv.ParseUint(t.Text[1:], 10, 16); err == nil && n > 0 { // SQLite refuses others
			number = int(n)
		}
	case f.numbers[t.Text] > 0:
		number = f.numbers[t.Text]
	default:
		f.numbers[t.Text] = number
	}
	f.highest = max(f.highest, number)
	return len(f.statement.Names) + f.taken + number - 1
}
