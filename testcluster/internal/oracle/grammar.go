package oracle

// grammar contains the alternatives of each name. An alternative that is listed twice is twice as likely. The type expander
// describes the notation.
//
// The tables t0 to t2 have the columns id, a, b and c. Small numbers collide with their rows, and $FRESH does not. The table big
// contains one text of more than half of maxValue.
var grammar = map[string][]string{
	"T":   {"t0", "t1", "t2"},
	"X":   {"x1", "x2", "x3"},
	"C":   {"a", "b", "c"},
	"D":   {"d1", "d2"},
	"N":   {"1", "2", "3", "4", "5", "6", "7", "8", "9"},
	"BIG": {"(select v from big)"},

	// The generator adds to these where the options permit more.
	"TARGET":  {"$T"},
	"COUNTER": {"$N"},

	// Values. COSTLY exceeds the limit for an ordinary log entry, so that its statement is executed again as a heavy one.
	"V":      {"$N", "$N", "$N", "$N", "$N$N", "$N$N", "$N$N", "$ARG", "$ARG", "$ARG", "{'$N'|$N.0}", "null", "{$N|$N|$N|$N|$N|$COSTLY}"},
	"COSTLY": {"(select v||'a'>'' from big)"},
	"WRONG":  {"'x'", "'x'", "1.5", "x'01'", "-1", "null"},
	"FAILS":  {"abs(-9223372036854775807-1)", "json('[')", "('['->>0)", "(select 1 limit 'x')", "(select 1 limit 1.5)", "$TOOBIG"},
	"TOOBIG": {"zeroblob(3000000)", "zeroblob(3000000)", "(select v||v from big)"},
	"BAD":    {"$WRONG", "$FAILS"},
	"E": {
		"$V", "$V", "$C", "$C+1", "id+$N", "$C*2", "10-id", "(select max(a) from $T)", "$COUNTER",
		"case when id>$N then $BAD else {$V|$C} end",
	},

	// Statements that change rows.
	"ROW":    {"({$N|$N$N|$N$N|null},$V,$V,$V)"},
	"BADROW": {"($BAD,$V,$V,$V)", "($V,$BAD,$V,$V)", "($V,$V,$BAD,$V)", "($N,$N,$BIG,$BIG)"},
	"ROWS":   {"$ROW", "$ROW", "$ROW,$ROW", "$NEWROW,$NEWROW", "$ROW,$ROW,$ROW,$ROW", "$ROW,$ROW,$BADROW", "$ROW,$BADROW,$ROW"},
	"OR":     {"", "", "", "", "", " or fail", " or ignore", " or replace", " or rollback", " or abort"},
	"WHERE":  {"", " where id>$N", " where id=$N", " where $C<$N", " where id%2=0", " where case when id>$N then $BAD else 1 end"},
	"RETURN": {"", "", "", "", " returning id,a", " returning $E"},
	"UPSERT": {"", "", "", "", "", " on conflict do nothing", " on conflict do update set $C=$E", " on conflict(id) do update set $C=excluded.a"},
	"INTO":   {"insert$OR into $TARGET(id,a,b,c)"},
	"DML": {
		"$INTO values $ROWS$UPSERT$RETURN",
		"$INTO values $ROWS$UPSERT$RETURN",
		"$INTO select {null|id+$N},$E,$E,c from $T where id<30 order by id limit 6$UPSERT$RETURN",
		"update$OR $TARGET set {id|$C|$C|$C}=$E$WHERE$RETURN",
		"update$OR $TARGET set a=$E,b=$E$WHERE",
		"delete from $TARGET{$WHERE| where id=$N}$RETURN",
	},
	"SELECT": {"select id,$E from $T order by 1,2"},

	// In most schemas, SUCCEEDS changes a row, and DOOMED changes a row and then fails.
	"NEWROW": {"($FRESH,$FRESH,$FRESH,null)"},
	"LASTROW": {
		"($FRESH,$FAILS,1,null)", "($FRESH,$FAILS,1,null)", "('x','x',1,null)", "(1.5,null,-1,77)",
		"{(1,1,2,null)|(1,1,2,null)|($FRESH,1,$BIG,$BIG)}",
	},
	"SUCCEEDS": {"insert into $T(id,a,b,c) values $NEWROW"},
	"DOOMED": {
		"$INTO values $NEWROW,$LASTROW$RETURN",
		"$INTO values $NEWROW,$NEWROW,$LASTROW{|,$ROW}",
		"$INTO values $NEWROW,($FRESH,$FRESH,$ARG,null),$LASTROW",
		"update$OR $T set {a|b}=case when id>{1|2|4} then {$FAILS|$FAILS|$FAILS|'x'|$COSTLY+$FRESH} else $FRESH+id end$RETURN",
	},

	// The schema.
	"ON":     {"", "", "", " on conflict {fail|ignore|replace|rollback}"},
	"ACTION": {"cascade", "set null", "set default", "restrict", "no action"},
	// No key refers to t2, which scripts drop: unlike SQLite, rsqld executes no actions then. The engine tests that.
	"PARENT": {"references {t0|t1}(id){| on delete $ACTION}{| on update $ACTION}{| deferrable initially deferred}"},
	"TABLE": {
		"(id integer primary key{|$ON| autoincrement}, $COLUMNS){| strict}",
		"(id int primary key, $COLUMNS){| strict| without rowid| strict, without rowid}",
		"(id integer{| unique}, $COLUMNS){| strict}",
	},
	"COLUMNS": {"a int, b {int|real|any|text}, c {int|any}"},
	"CONSTRAINED": {
		"a int{|| unique$ON| not null$ON default 1}, b {int|real|any|text}{|| check(b>0)| unique$ON| check(b<>a)}, " +
			"c {int|any}{| default 2 $PARENT| $PARENT}{|||, g int as (a*2){| stored}{| unique}|, g text as (json(b))|, unique(a,b)$ON}",
	},
	"INDEX": {"create {|unique }index i$N on $T({a|b|a,b|a+b|abs(c)|json(b)}){|| where c>$N}"},
	"DDL": {
		"$INDEX", "$INDEX", "drop index i$N",
		"alter table $T add column $D {default $N|not null|default 0 check(a>$N)|as (a+1) not null|real default $N|references t0}",
		"alter table $T {drop column {$D|$D|g}|rename column $D to $D}",
		"create table $X as select id,$E as e from $T",
		"insert into $X select id,$E from $T limit 3",
		"{alter table $X rename to $X|drop table if exists $X}",
		"{drop table t2|alter table t2 rename to x3|delete from sqlite_sequence where name='$T'|update sqlite_sequence set seq=$N$N where name='$T'}",
		"{analyze $T|reindex $T|pragma user_version=$N}",
	},

	// Triggers. ONNEW and ONOLD are statements for a trigger that has such a row.
	"TRIGGER": {
		"create trigger g$N {before|after} {insert|update} on $T begin $ONNEW; {|$ONNEW; }end",
		"create trigger g$N {before|after} {update|delete} on $T begin $ONOLD; {|$ONOLD; }end",
	},
	"RAISE": {"raise({ignore|{fail|fail|abort|rollback},'no'})"},
	"ONNEW": {
		"insert into log values({$N|$COUNTER},new.a)", "insert$OR into $T(a,b,c) values(new.a,$V,$V)",
		"update $T set $C=$V where id=new.id", "delete from $T where id=new.a", "select $RAISE where new.id%3=0",
	},
	"ONOLD": {
		"insert into log values({$N|$COUNTER},old.a)", "insert$OR into $T(a,b,c) values(old.a,$V,$V)",
		"update $T set $C=$V where id=old.id", "delete from $T where id=old.a", "select $RAISE where old.id%3=0",
	},

	// Virtual tables: f and e of FTS5, and the R-tree r.
	"TEXT": {"'red fox'", "'red'", "'dog $N'", "$N", "null"},
	"VIRTUAL": {
		"insert$OR into f(rowid,a) values({$N|null},$TEXT){|,($N,$TEXT)|,($BAD,$TEXT)|,(null,$BAD)}",
		"update$OR f set {a=$TEXT|rowid=rowid+1} where rowid>$N",
		"delete from f where f match 'red'",
		"insert into f(f) values('{optimize|rebuild|integrity-check|nothing}')",
		"insert$OR into r values($N,$N,9){|,($N,$N,$N)|,(null,1,$BAD)}",
		"update$OR r set {x=x+$N|id=id+1}",
		"delete from r where x<$N",
		"{drop table if exists e|$CREATEVIRTUAL}",
	},
	"CREATEVIRTUAL": {"create virtual table if not exists e using fts5(a{|||, tokenize=missing})"},

	// Transactions.
	"BEGIN":  {"begin", "begin immediate", "savepoint s1", beginConcurrent, beginConcurrent},
	"WITHIN": {"savepoint s{1|2}", "savepoint s{1|2}", "release s{1|2}", "rollback to s{1|2}", "pragma defer_foreign_keys=1"},
	"END":    {"commit", "commit", "commit", "commit", "release s1", "rollback"},
}
