package oracle

import (
	"maps"
	"math/rand/v2"
)

// interleaving is the test of one seed: the transactions that several clients run at the same time.
type interleaving struct {
	// start has the schema and the options.
	start   script
	clients [interleavedClients][]transaction
	// kill reports that the leader is killed in the middle.
	kill bool
}

// transaction contains requests of one statement each. The first one begins it.
type transaction []request

const (
	interleavedClients = 4
	transactionsEach   = 20
)

// interleavingTables creates a table with automatic IDs, and one in which each transaction notes its turn. The note has the same
// result in any order, so it causes no conflict.
const interleavingTables = `create table auto(id integer primary key, a);
	create table turn(n integer primary key, client, number) without rowid`

// insertAuto is the only statement that gets a reserved ID. The model executes insertAutoAs with this ID.
const (
	insertAuto   = "insert into auto(a) values(?) returning id"
	insertAutoAs = "insert into auto(a, id) values(?, ?) returning id"
)

// generateInterleaving returns the interleaving of a seed.
func generateInterleaving(seed uint64) interleaving {
	g := generator{expander: expander{Rand: rand.New(rand.NewPCG(seed, 1)), rules: maps.Clone(grammar)}}
	g.options = options{features: features(seed % 4), database: databaseOf(seed), node: 1}
	g.addRules()
	// All other inserts name their IDs, and no statement ends its transaction because of a virtual table.
	g.rules["TABLE"] = []string{"(id integer primary key{|$ON| autoincrement}, $COLUMNS){| strict}", "(id int primary key, $COLUMNS) without rowid"}
	g.rules["ROW"] = []string{"({$N|$N$N|$FRESH},$V,$V,$V)"}
	g.rules["BADROW"] = []string{"($N$N,$BAD,$V,$V)", "($N$N,$V,$BAD,$V)"}
	g.rules["COSTLY"], g.rules["TOOBIG"], g.rules["CREATEVIRTUAL"] = []string{"$N"}, []string{"zeroblob(3000000)"}, []string{"select count(*) from f"}
	g.addSchema()
	g.schema = append(g.schema, single(interleavingTables))
	v := interleaving{start: g.script, kill: seed%4 == 0}
	for client := range v.clients {
		for number := range transactionsEach {
			v.clients[client] = append(v.clients[client], g.transaction(client, number))
		}
	}
	return v
}

// transaction returns a transaction that commits, unless one of its statements ends it.
func (g *generator) transaction(client, number int) transaction {
	t := transaction{single(pick(g.Rand, beginConcurrent, beginConcurrent, beginConcurrent, "begin", "begin immediate"))}
	for range 1 + g.IntN(4) {
		r := g.requestOf(untilError, pick(g.Rand, "$STATEMENT", "$STATEMENT", "$SUCCEEDS", "$DOOMED", "$SELECT", "$WITHIN",
			"update $T set a=a+$N$N where id=$N", "select id,a from auto"))
		if g.IntN(5) == 0 {
			r.statements[0] = statement{insertAuto, []any{int64(number)}}
		}
		t = append(t, r)
	}
	turn := statement{"insert into turn values((select count(*) from turn), ?, ?)", []any{int64(client), int64(number)}}
	return append(t, request{grouping: untilError, statements: []statement{turn}}, single("commit"))
}
