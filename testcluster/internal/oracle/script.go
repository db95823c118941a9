package oracle

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// script is the test of one seed.
type script struct {
	options
	schema, requests []request
}

// options are the conditions under which a script runs.
type options struct {
	features features
	route    route
	database int  // the number of the database
	node     int  // the node that receives the requests
	noise    bool // other clients write at the same time

	// These are equal in all scripts of a round.
	light string // a low setting sql.light_*, which makes more requests heavy, or empty
	feed  bool   // the cluster records changes
}

// features are the parts of SQL that a schema uses. Each level includes those before it. The engine takes shorter paths
// for simpler schemas.
type features int

const (
	plainTables features = iota
	constraints
	triggers
	virtualTables
)

func (s script) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "    -- %+v\n", s.options)
	for _, r := range slices.Concat(s.schema, s.requests) {
		fmt.Fprintf(&b, "    %v\n", r)
	}
	return b.String()
}

// scriptLength is the minimum number of requests after the schema.
const scriptLength = 40

// generator writes a script.
type generator struct {
	expander
	script
}

// generate returns the script of a seed. Consecutive seeds go through all combinations of features, routes and nodes.
func generate(seed uint64) script {
	random, shared := rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(roundOf(seed), 2))
	routes := []route{viaDriver, viaLibSQL, viaDriver, viaRequest, viaDriver, viaLibSQL, viaExecute}
	g := generator{Rand: random, rules: maps.Clone(grammar)}
	g.options = options{
		features: features(seed % 4), route: routes[seed%7], database: databaseOf(seed), node: int(seed%nodes) + 1,
		light: pick(shared, "", "", "", "", "sql.light_rows=2", "sql.light_bytes=1000000"),
		noise: random.IntN(3) == 0, feed: shared.IntN(2) == 0,
	}
	g.addRules()
	g.addSchema()
	for len(g.requests) < scriptLength {
		switch n := g.IntN(40); {
		case n == 0 && g.route == viaDriver:
			g.add("pragma foreign_keys={0|1|1}")
		case n < 5 && g.route.hasTransactions():
			g.addTransaction()
		default:
			g.requests = append(g.requests, g.request())
		}
	}
	if seed%11 == 0 {
		g.requests[g.IntN(len(g.requests))].restart = g.IntN(nodes) + 1
	}
	return g.script
}

// addRules extends the grammar by what the options permit.
func (g *generator) addRules() {
	g.allow("STATEMENT", "$DML", "$DML", "$DML", "$DML", "$DML", "$DML", "$DDL", "{$DDL|$SELECT}")
	if g.features >= constraints {
		g.rules["COLUMNS"] = grammar["CONSTRAINED"]
	}
	if g.features >= triggers {
		g.allow("TARGET", "$T", "$T", "$T", "v")
		g.allow("DDL", "$TRIGGER", "drop trigger g$N")
	}
	if g.features == virtualTables {
		g.allow("STATEMENT", "$VIRTUAL", "$VIRTUAL", "$VIRTUAL", "$VIRTUAL", "$VIRTUAL")
	}
	if g.route == viaDriver && g.features < virtualTables {
		g.allow("COUNTER", "last_insert_rowid()", "changes()")
	}
}

func (g *generator) addSchema() {
	var templates []string
	for _, table := range grammar["T"] {
		templates = append(templates, "create table "+table+"$TABLE",
			"insert or ignore into "+table+"(id,a,b,c) values (1,1,2,null),(2,2,3,null),(4,3,4,null),(7,4,5,null),(9,5,6,null)")
	}
	if g.features >= constraints {
		templates = append(templates, "$INDEX")
	}
	if g.features >= triggers {
		templates = append(templates, "create table log(a, b)", "create view v as select id,a,b,c from t0",
			"create trigger vi instead of insert on v begin insert into t0(id,a,b,c) values(new.id,new.a,new.b,new.c); $ONNEW; end",
			"create trigger vu instead of update on v begin $ONNEW; update t0 set a=new.a where id=old.id; end",
			"$TRIGGER", "$TRIGGER", "$TRIGGER")
	}
	if g.features == virtualTables {
		templates = append(templates, "create virtual table f using fts5(a)", "create virtual table r using rtree(id, x, y)",
			"create trigger tf after insert on t1 begin insert into f(a) values('red '||new.a); end")
	}
	for _, template := range templates {
		g.schema = append(g.schema, g.requestOf(untilError, template))
	}
}

// addTransaction adds an interactive transaction. Its last request ends it if the one before has failed.
func (g *generator) addTransaction() {
	g.add("$BEGIN")
	if g.features == virtualTables && g.IntN(2) == 0 {
		g.add("$CREATEVIRTUAL")
		if g.IntN(2) == 0 {
			g.requests = append(g.requests, g.requestOf(atomic, "$SUCCEEDS", "$DOOMED"))
		}
	}
	for range 2 + g.IntN(6) {
		g.requests = append(g.requests, g.request())
		switch n := g.IntN(40); {
		case n < 3 && g.route == viaDriver:
			g.addWithin(g.requestOf(atomic, "$SUCCEEDS", endless, "$DML"))
		case n < 10:
			g.add("$WITHIN")
		}
	}
	g.add("$END")
	g.addWithin(single("rollback"))
}

// addWithin adds a request that is sent only if the transaction is still open.
func (g *generator) addWithin(r request) {
	r.needsTransaction = true
	g.requests = append(g.requests, r)
}

// request returns a request that neither begins nor ends a transaction.
func (g *generator) request() request {
	last := pick(g.Rand, "$STATEMENT", "$DOOMED", "$DOOMED")
	switch n := g.IntN(32); {
	case n == 0:
		return g.requestOf(atomic, "pragma defer_foreign_keys=1", "$STATEMENT", last)
	case n == 1:
		return g.requestOf(atomic, "create temp table m as select * from $T", last,
			"insert$OR into $T(a,b) select $E,b from m limit 3", "drop table m")
	case n == 2 && g.route == viaDriver:
		return g.requestOf(atomic, "pragma foreign_keys={0|1|1}", "$STATEMENT", last)
	case n < 6:
		return g.requestOf(pick(g.Rand, g.route.groupings()...), "$STATEMENT", last, "$STATEMENT")
	case n < 10:
		return g.requestOf(pick(g.Rand, g.route.groupings()...), "$STATEMENT", last)
	}
	return g.requestOf(untilError, last)
}

func (g *generator) add(template string) {
	g.requests = append(g.requests, g.requestOf(untilError, template))
}

func (g *generator) requestOf(grouping grouping, templates ...string) request {
	r := request{grouping: grouping}
	for _, template := range templates {
		r.statements = append(r.statements, g.statement(template))
	}
	return r
}
