=== Temporary objects exist until the end of an entry.
--- tables
create table t(id integer primary key, a); insert into t(a) values('x'), ('y'), ('z'); create table log(v); create table auto(id integer primary key autoincrement, v); insert into auto(v) values('main')
--- a temporary table
create temp table x(a, b default (random())); insert into x(a) select a from t; insert into log select group_concat(a) from x; select count(*), count(distinct b) from x
>>> 3|3
--- is gone
select * from x
!!! no such table: x (sqlite code 1)
--- and so is its schema
select * from sqlite_temp_schema; insert into log select count(*) from sqlite_temp_master; select count(*) from temp.sqlite_schema
>>> 0
--- in each way of writing it
create temporary table x(a); create table temp.y(a); create temp view v as select 'view'; create temp table if not exists z as select * from v; insert into x select * from z; select name, type from sqlite_temp_schema union all select * from x, z
>>> x|table y|table v|view z|table view|view
--- a table that hides one of the main database
create temp table t as select a from main.t where a > 'x'; delete from t where a = 'y'; insert into main.t(a) select a || a from t; select (select group_concat(a) from t), (select group_concat(a) from main.t)
>>> z|x,y,z,zz
--- the main one is back
delete from t where a = 'zz' returning *
>>> 4|zz
--- AUTOINCREMENT
create temp table x(id integer primary key autoincrement, a); insert into x(a) values(1), (2); delete from x; insert into x(a) values(3); insert into auto(v) select id from x; select name, seq from temp.sqlite_sequence union all select name, seq from main.sqlite_sequence
>>> x|3 auto|2
--- begins again
create temp table x(id integer primary key autoincrement, a); insert into x(a) values(1) returning id
>>> 1
--- a full one
create temp table x(id integer primary key autoincrement, a); insert into x(a) values(1); update temp.sqlite_sequence set seq = 9223372036854775807; insert into x(a) values(1)
!!! a table is full: its largest rowid is in use, or its full-text index has too many segments, which 'optimize' merges (sqlite code 13)
--- the sequence of the main database
insert into auto(v) values('main') returning id
>>> 3
--- an index
create temp table x(a, b); create index x_a on x(a desc); insert into x values(1, 2), (3, 4); reindex x_a; analyze x; select a, (select name from temp.sqlite_schema where type = 'index') from x indexed by x_a where a > 0
>>> 3|x_a 1|x_a
--- a trigger on a table of the main database
create temp trigger t_i after insert on t begin insert into log values('temporary ' || new.a); end; insert into t(a) values('triggered'); select max(rowid), v from log
>>> 3|temporary triggered
--- does not fire any more
insert into t(a) values('not triggered'); select max(rowid), v from log
>>> 3|temporary triggered
--- a trigger on a temporary table
create temp table x(a); create trigger x_i before insert on x begin insert into log values(new.a); end; insert into x values('inserted'); select max(rowid), v from log
>>> 4|inserted
--- ALTER TABLE
create temp table x(a, b); insert into x values(1, 2); alter table x rename to y; alter table y rename column a to c; alter table y drop column b; alter table y add column d default 5; select *, (select sql from sqlite_temp_schema) from y
>>> 1|5|CREATE TABLE "y"(c, d default 5)
--- DROP
create temp table x(a); create temp view v as select 1; create temp trigger t_i after insert on t begin select 1; end; drop trigger t_i; drop view v; drop table temp.x; select count(*) from sqlite_temp_schema
>>> 0
--- last_insert_rowid and changes
create temp table x(a); insert into x values(1), (2), (3); insert into log values(last_insert_rowid() || changes() || total_changes()); update x set a = 0 where a > 1; select changes(), total_changes()
>>> 2|6
--- an entry that fails
create temp table x(a); insert into x values(1); insert into absent values(1)
!!! no such table: absent (sqlite code 1)
--- after it
create temp table x(a, b); insert into x values(1, 2); select * from x
>>> 1|2
--- an entry that aborts the batch
create temp table x(a unique); insert into log values('undone'); insert or rollback into x values(1), (1)
!!! UNIQUE constraint failed: x.a (sqlite code 2067)
--- after it, too
create temp table x(a); insert into x values(5); select * from x
>>> 5
--- PRAGMAs show the temporary table first
create temp table t(b); select 1; pragma table_info(t)
>>> 0|b||0|null|0
--- a foreign key
create temp table p(id integer primary key); create temp table c(p references p); insert into c values(1)
!!! FOREIGN KEY constraint failed (sqlite code 787)
--- the largest rowid
create temp table x(a); insert into x(rowid) values(9223372036854775807)
!!! table "x" may not hold the rowid 9223372036854775807: the rowid after it would be random; use a smaller one
--- a request that ends with a temporary object
create temp table x(a)
!!! a temporary object at the end of a request is not supported: it exists until the end of the request or transaction; begin a transaction first, or create an ordinary object
--- a view
insert into log values(1); create temp view x as select 1; -- comment
!!! a temporary object at the end of a request is not supported: it exists until the end of the request or transaction; begin a transaction first, or create an ordinary object
--- a trigger
create temp trigger x after insert on t begin select 1; end
!!! a temporary object at the end of a request is not supported: it exists until the end of the request or transaction; begin a transaction first, or create an ordinary object
--- an index
create table temp.x(a); create index temp.i on x(a)
!!! a temporary object at the end of a request is not supported: it exists until the end of the request or transaction; begin a transaction first, or create an ordinary object
--- EXPLAIN creates nothing
insert into log values('explained'); explain query plan create temp table x(a)
>>>
--- a temporary virtual table
create virtual table temp.f using fts5(a); insert into f values(1)
!!! a temporary virtual table is not supported: create it in the main database and drop it
--- a name of the engine
create temp table _rsqld_meta(a); select 1
!!! access to _rsqld_* is not supported: names that begin with _rsqld belong to rsqld itself; choose another name
--- by renaming
create temp table x(a); alter table x rename to _rsqld_meta; select 1
!!! the name _rsqld_meta is not supported: names that begin with _rsqld belong to rsqld itself; choose another name
--- a trigger on a table of the engine
create temp trigger x after update on _rsqld_meta begin select 1; end; select 1
!!! access to _rsqld_* is not supported: names that begin with _rsqld belong to rsqld itself; choose another name
--- a view of a table of the engine
create temp view x as select * from _rsqld_tokens; select * from x
!!! access to _rsqld_* is not supported: names that begin with _rsqld belong to rsqld itself; choose another name
--- the schema in a view
create temp view x as select name from sqlite_schema; select group_concat(name) from x
>>> t,log,auto,sqlite_sequence
--- columns with random names
create temp table x as select a, a, a, a, a, a from t; select 1
!!! create table as with more than four equal column names is not supported: SQLite would name them at random; give each its own name by AS
--- as in the main database
create temp table many(a); create table main.many as select a, a, a, a, a, a from t; select 1
!!! create table as with more than four equal column names is not supported: SQLite would name them at random; give each its own name by AS
--- through a temporary view
create temp view many as select a, a, a, a, a, a, a from t; insert into log select 1 from (select * from many) where true; select 1
!!! a column of many in a write whose name SQLite has made up is not supported: the name is random; give each column of the view its own by AS
--- statistics of temporary tables
create temp table x(a unique); insert into x values(1); analyze x; delete from temp.sqlite_stat1; analyze temp
--- what is left
select group_concat(v, ' ') from log
>>> x,y,z 0 temporary triggered inserted 333 explained
