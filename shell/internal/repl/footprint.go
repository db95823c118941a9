package repl

import "github.com/rsqld/rsqld/db/sqltext"

// objectName identifies an object of a schema. Triggers have a namespace of their own.
type objectName struct {
	trigger bool
	folded  string
}

func nameOf(kind, name string) objectName {
	return objectName{kind == "trigger", sqltext.FoldName(name)}
}

// footprint contains the objects that the statements of a possible dump name. If the cluster has none of them, the
// statements have the same effect on it as on an empty database.
type footprint struct {
	// fresh contains the objects that the script creates, and that must not exist.
	fresh map[objectName]bool
	// used contains the objects that the script drops, writes or keeps if they exist.
	used map[objectName]bool
	// tables and triggers are set if the script has created any.
	tables, triggers bool
}

func newFootprint() footprint {
	return footprint{fresh: make(map[objectName]bool), used: make(map[objectName]bool)}
}

// add records a statement, and reports whether a dump may contain it at this place.
func (f *footprint) add(form dumpForm) bool {
	internal := isInternal(form.name) // a dump's counters and statistics concern only its own tables
	switch {
	case form.verb == notDumped:
		return false
	case form.verb == dumpedRows && f.triggers && !internal: // the row may fire a trigger, which may use any table
		return false
	case form.verb == dumpedOther, internal:
	case form.verb == dumpedCreate && !form.conditional:
		f.fresh[nameOf(form.kind, form.name)] = true
	default:
		f.use(nameOf(form.kind, form.name))
	}
	if form.other != "" {
		f.use(nameOf("table", form.other))
	}
	if form.verb == dumpedCreate {
		f.tables, f.triggers = f.tables || form.kind == "table", f.triggers || form.kind == "trigger"
	}
	return true
}

// addFailed records that a statement fails on an empty database. It may succeed with a table of SQLite that the cluster has.
func (f *footprint) addFailed(form dumpForm) {
	if form.verb == dumpedRows {
		f.use(nameOf(form.kind, form.name))
	}
}

func (f *footprint) use(name objectName) {
	if !f.fresh[name] {
		f.used[name] = true
	}
}

// overlap is what a footprint and a cluster have in common.
type overlap struct {
	// used is set if the script uses an object of the cluster.
	used bool
	// taken is the kind and the name of an object of the cluster that the script creates, or empty.
	taken string
}

// compare adds an object of the cluster to an overlap.
func (f *footprint) compare(kind, name string, found *overlap) {
	key := nameOf(kind, name)
	found.used = found.used || f.used[key]
	if f.fresh[key] && found.taken == "" {
		found.taken = kind + " " + name
	}
}
