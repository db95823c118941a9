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
	// bySetting reports that no transaction asks to be concurrent, but sql.transactions makes most of them so.
	bySetting bool
}

// transaction contains requests of one statement each. The first one begins it.
type transaction []request

const (
	interleavedClients = 4
	transactionsEach   = 20
)

// interleavingTables creates a table with automatic IDs, and one in which each transaction notes its turn. The note has the same
// result in any order, so it causes no conflict.
const interleavingTables = `create table auto(id integer primary key autoincrement, a);
	create table newest as select 0 as id;
	create table turn(n integer primary key, client, number) without rowid`

const beginExclusive = "begin exclusive"

// isConcurrent reports whether a transaction may have a conflict.
func (v *interleaving) isConcurrent(t transaction) bool {
	return t[0].has(beginConcurrent) || v.bySetting && !t[0].has(beginExclusive)
}

// generateInterleaving returns the interleaving of a seed.
func generateInterleaving(seed uint64) interleaving {
	g := generator{Rand: rand.New(rand.NewPCG(seed, 1)), rules: maps.Clone(grammar)}
	g.options = options{features: features(seed % 4), database: databaseOf(seed), node: 1}
	g.addRules()
	// All other inserts name their IDs, and no statement ends its transaction because of a virtual table.
	g.rules["TABLE"] = []string{"(id integer primary key{|$ON| autoincrement}, $COLUMNS){| strict}", "(id int primary key, $COLUMNS) without rowid"}
	g.rules["ROW"] = []string{"({$N|$N$N|$FRESH},$V,$V,$V)"}
	g.rules["BADROW"] = []string{"($N$N,$BAD,$V,$V)", "($N$N,$V,$BAD,$V)"}
	g.rules["COSTLY"], g.rules["TOOBIG"], g.rules["CREATEVIRTUAL"] = []string{"$N"}, []string{"zeroblob(3000000)"}, []string{"select count(*) from f"}
	g.addSchema()
	g.schema = append(g.schema, single(interleavingTables))
	v := interleaving{start: g.script, kill: seed%4 == 0, bySetting: seed%3 == 1}
	begins := []string{beginConcurrent, beginConcurrent, beginConcurrent, "begin", "begin immediate"}
	if v.bySetting {
		begins = []string{"begin", "begin", "begin immediate", "begin immediate", beginExclusive}
	}
	for client := range v.clients {
		for number := range transactionsEach {
			v.clients[client] = append(v.clients[client], g.transaction(pick(g.Rand, begins...), client, number))
		}
	}
	return v
}

// transaction returns a transaction that commits, unless one of its statements ends it.
func (g *generator) transaction(begin string, client, number int) transaction {
	t := transaction{single(begin)}
	for range 1 + g.IntN(4) {
		r := g.requestOf(untilError, pick(g.Rand, "$STATEMENT", "$STATEMENT", "$SUCCEEDS", "$DOOMED", "$SELECT", "$WITHIN",
			"update $T set a=a+$N$N where id=$N", pick(g.Rand, orderProbes...)))
		if g.IntN(4) == 0 {
			r.statements[0] = statement{insertAuto, []any{int64(number)}}
		}
		t = append(t, r)
	}
	if g.IntN(3) == 0 {
		t = append(t, single(pick(g.Rand, orderProbes...)))
	}
	turn := statement{"insert into turn values((select count(*) from turn), ?, ?)", []any{int64(client), int64(number)}}
	return append(t, request{grouping: untilError, statements: []statement{turn}}, single("commit"))
}
