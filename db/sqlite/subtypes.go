package sqlite

import (
	"slices"
	"strings"
	"unsafe"

	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/sqltext"
)

// The result of json() has a subtype, by which json_array() and its relatives tell JSON from other text
// (https://sqlite.org/json1.html#value_arguments). A table does not store subtypes. But SQLite computes the index
// entries of a new row from the values that are being written, which still have theirs. An index on json_array(a) then
// has [[1]] for a row in which every query computes ["[1]"], so it misses the row and cannot delete its entry.
//
// SQLite has no hook between the computation of a row and that of its index entries, and a function cannot tell where
// its argument comes from. This file finds such indexes instead, so that the caller can refuse them.

// A SubtypeUse is a call whose result depends on the subtype of a stored column.
type SubtypeUse struct{ Function, Column string }

// IndexedSubtype returns a call by which the entries of an index can disagree with its table. It follows the key, the
// WHERE clause and the virtual columns that they read.
func (c *Conn) IndexedSubtype(temporary bool, index string) (use SubtypeUse, found bool) {
	schema := c.schema(0)
	if temporary {
		schema = c.schema(1)
	}
	for p := schema.FidxHash.Ffirst; p != 0; p = at[lib.THashElem](p).Fnext {
		x := at[lib.TIndex](at[lib.THashElem](p).Fdata)
		if string(terminated(x.FzName)) != index {
			continue
		}
		s := subtypeSearch{table: at[lib.TTable](x.FpTable), virtual: make(map[int]string)}
		for _, column := range unsafe.Slice(at[int16](x.FaiColumn), x.FnKeyCol) {
			s.column(int(column))
		}
		for _, item := range listItems(x.FaColExpr) {
			s.expression(item.FpExpr)
		}
		s.expression(x.FpPartIdxWhere)
		return s.use, s.use.Function != ""
	}
	return use, false
}

// subtypeSearch visits expressions on the columns of a table. Its methods return the quoted name of a stored column whose
// subtype the value can have, or "".
type subtypeSearch struct {
	table *lib.TTable
	// virtual contains the results for the virtual columns that were visited.
	virtual map[int]string
	// use is the first call that was found.
	use SubtypeUse
}

func (s *subtypeSearch) column(i int) string {
	if i < 0 || i == int(s.table.FiPKey) { // the rowid, or an expression in a key
		return ""
	}
	column := &unsafe.Slice(at[lib.TColumn](s.table.FaCol), s.table.FnCol)[i]
	if column.FcolFlags&lib.COLFLAG_VIRTUAL != 0 { // a read computes it too, with the subtype of its expression
		if _, visited := s.virtual[i]; !visited {
			s.virtual[i] = "" // ends a loop of columns
			s.virtual[i] = s.expression(listItems(s.table.Fu.Ftab.FpDfltList)[column.FiDflt-1].FpExpr)
		}
		return s.virtual[i]
	}
	isNumber := column.Faffinity == lib.SQLITE_AFF_INTEGER || column.Faffinity == lib.SQLITE_AFF_REAL
	if isNumber && s.table.FtabFlags&lib.TF_Strict != 0 { // JSON functions ignore the subtype of a number
		return ""
	}
	return sqltext.QuoteName(goString(column.FzCnName))
}

func (s *subtypeSearch) expression(p uintptr) (source string) {
	if p == 0 {
		return ""
	}
	e := at[lib.TExpr](p)
	if e.Fop == lib.TK_COLUMN {
		return s.column(int(e.FiColumn))
	}
	if e.Fflags&(lib.EP_TokenOnly|lib.EP_Leaf) != 0 {
		return ""
	}
	left := s.expression(e.FpLeft)
	s.expression(e.FpRight)
	var name string
	switch e.Fop {
	case lib.TK_COLLATE, lib.TK_UPLUS, lib.TK_CAST:
		return left
	case lib.TK_CASE: // its list is like the arguments of iif()
		name = "iif"
	case lib.TK_FUNCTION:
		name = sqltext.FoldName(goString(e.Fu.FzToken))
	}
	arguments := listItems(e.Fx.FpList) // no expression of a table or an index has a subquery
	for i, item := range arguments {
		switch column := s.expression(item.FpExpr); {
		case column == "":
		case readsSubtype(name, i) && s.use.Function == "":
			s.use = SubtypeUse{name, column}
		case returnsArgument(name, i, len(arguments)):
			source = column
		}
	}
	return source
}

// readsSubtype reports whether the result of a function depends on the subtype of argument i.
func readsSubtype(function string, i int) bool {
	switch strings.Replace(function, "jsonb_", "json_", 1) {
	case "json_array", "json_quote", "subtype":
		return true
	case "json_object":
		return i%2 == 1
	case "json_set", "json_insert", "json_replace", "json_array_insert":
		return i > 0 && i%2 == 0
	}
	return false
}

// returnsArgument reports whether a function with count arguments can return argument i with its subtype.
func returnsArgument(function string, i, count int) bool {
	switch function {
	case "iif", "if":
		return i%2 == 1 || i == count-1
	case "nullif", "likely", "unlikely", "likelihood":
		return i == 0
	}
	return slices.Contains([]string{"coalesce", "ifnull", "min", "max"}, function)
}

// listItems returns the items of an ExprList, which may be 0. They follow its header.
func listItems(list uintptr) []lib.TExprList_item {
	if list == 0 {
		return nil
	}
	return unsafe.Slice(at[lib.TExprList_item](list+unsafe.Sizeof(lib.TExprList{})), at[lib.TExprList](list).FnExpr)
}
