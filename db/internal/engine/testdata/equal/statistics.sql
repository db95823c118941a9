=== The plan of a query without ORDER BY decides which rows LIMIT leaves; plans depend on the schema and the statistics in memory.
--- tables
create table s(id integer primary key, a, b, c); create table chosen(what, id);
insert into s with recursive n(i) as (select 1 union all select i + 1 from n where i < 3000) select i, case when i > 2990 or i % 400 = 1 then 1 else i end, i % 2, i * 7919 % 3001 from n;
create index s_a on s(a, id desc); create index s_b on s(b)
--- a choice without statistics
insert into chosen select 'none', id from s where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'none'
>>> 1,401,801,1201,1601
--- ANALYZE that is rolled back
analyze; insert into absent values(1)
!!! no such table: absent (sqlite code 1)
--- the choice after it
insert into chosen select 'rolled back', id from s where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'rolled back'
>>> 1,401,801,1201,1601
--- ANALYZE
analyze
--- the choice after it
insert into chosen select 'analyzed', id from s where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'analyzed'
>>> 2999,2997,2995,2993,2991
--- ANALYZE of one table, and of one index
analyze s; analyze main.s_a
--- the statistics name no internal table
select count(*), sum(tbl like '\_rsqld%' escape '\') from sqlite_stat1
>>> 3|0
--- nor do the samples
select count(*) > 10, sum(tbl like '\_rsqld%' escape '\') from sqlite_stat4
>>> 1|0
--- statistics by hand, as in a dump of sqlite3, and a choice in the same entry
analyze sqlite_schema; delete from sqlite_stat4; delete from sqlite_stat1; insert into sqlite_stat1 values('s','s_a','3000 2900 1'); insert into sqlite_stat1 values('s','s_b','3000 2'); insert into chosen select 'by hand', id from s where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'by hand'
>>> 1,401,801,1201,1601
--- the choice of the next entry
insert into chosen select 'next', id from s where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'next'
>>> 1,401,801,1201,1601
--- statistics by a trigger
create trigger counts after insert on chosen begin update sqlite_stat1 set stat = '3000 1 1' where idx = 's_a'; end; insert into chosen values('x', 1); drop trigger counts; insert into chosen select 'trigger', id from s where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'trigger'
>>> 2999,2997,2995,2993,2991
--- nonsense as statistics
analyze; update sqlite_stat4 set sample = x'07ff', neq = 'many', nlt = null; update sqlite_stat1 set stat = '-1 x unordered'; insert into chosen select 'nonsense', id from s where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'nonsense'
>>> 1,401,801,1201,1601
--- ANALYZE replaces it
analyze
--- an index that is dropped takes its statistics along
drop index s_b
--- the choice after it
insert into chosen select 'dropped', id from s where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'dropped'
>>> 2999,2997,2995,2993,2991
--- and made again without
create index s_b on s(b)
--- the choice after it
insert into chosen select 'made again', id from s where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'made again'
>>> 1,401,801,1201,1601
--- an index made and rolled back
create index s_c on s(c, a); insert into absent values(1)
!!! no such table: absent (sqlite code 1)
--- the choice after it
insert into chosen select 'no s_c', id from s where c between 5 and 900 and a > 3 limit 5; select group_concat(id) from chosen where what = 'no s_c'
>>> 5,8,11,16,19
--- an index by descending order, an expression and a condition
create index s_d on s(c desc) where b = 1; create index s_e on s(a % 10); insert into chosen select 'expression', id from s where a % 10 = 3 limit 4; select group_concat(id) from chosen where what = 'expression'
>>> 3,13,23,33
--- a table renamed keeps its statistics
alter table s rename to s2; insert into chosen select 'renamed', id from s2 where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'renamed'
>>> 1,401,801,1201,1601
--- ANALYZE and a choice in one entry
analyze; insert into chosen select 'same entry', id from s2 where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'same entry'
>>> 2999,2997,2995,2993,2991
--- REINDEX
reindex; reindex s2; reindex s_a; reindex nocase
--- PRAGMA optimize
pragma optimize
--- and its dry run
pragma optimize(-1)
--- the limit of ANALYZE is pinned
pragma analysis_limit=100
>>> 0
--- ORDER BY with ties
insert into chosen select 'ties', id from (select id from s2 order by b limit 7); select group_concat(id) from chosen where what = 'ties'
>>> 2,4,6,8,10,12,14
--- DISTINCT, GROUP BY and UNION without ORDER BY
insert into chosen select 'distinct', x from (select distinct c % 7 as x from s2 union select a % 5 from s2 limit 9); select group_concat(id) from chosen where what = 'distinct'
>>> 0,1,2,3,4,5,6
--- an automatic index
insert into chosen select 'join', x.id from s2 x, (select id, c % 50 as m from s2 where id < 500) y where x.b = 1 and y.m = x.c % 50 and x.id < 300 limit 6; select group_concat(id) from chosen where what = 'join'
>>> 1,1,1,1,1,1
--- DELETE and UPDATE of rows that a plan chose
delete from s2 where id in (select id from s2 where a = 1 limit 2); update s2 set b = 9 where id in (select id from s2 where b = 0 limit 3); select count(*), sum(id) from s2 where b <> 9
>>> 2995|4495489
--- statistics that are deleted, and a choice in the same entry
analyze; delete from sqlite_stat4; delete from sqlite_stat1 where tbl = 's2'; insert into chosen select 'deleted', id from s2 where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'deleted'
>>> 1,401,801,1201,1601
--- the same with statistics
analyze; insert into chosen select 'again', id from s2 where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'again'
>>> 2997,2995,2993,2991,2801
--- tables of statistics that are dropped
drop table sqlite_stat4; drop table sqlite_stat1; insert into chosen select 'dropped tables', id from s2 where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'dropped tables'
>>> 1,401,801,1201,1601
--- a rolled-back deletion
analyze
--- of the statistics
delete from sqlite_stat1; insert into absent values(1)
!!! no such table: absent (sqlite code 1)
--- the choice after it
insert into chosen select 'kept', id from s2 where a = 1 and b = 1 limit 5; select group_concat(id) from chosen where what = 'kept'
>>> 2997,2995,2993,2991,2801
