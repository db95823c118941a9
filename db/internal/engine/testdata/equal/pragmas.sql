=== Every PRAGMA of SQLite: those that read, those that are replicated, those that are refused.
--- a table
create table t(a integer primary key, b text collate nocase default 'x', c as (a + 1)); create index t_b on t(b); create table c(p references t)
--- replicated: user_version
pragma user_version=7; pragma user_version
>>> 7
--- replicated: application_id
pragma application_id(0x7273716c); pragma application_id
>>> 1920168300
--- rolled back with its entry
pragma user_version=8; insert into absent values(1)
!!! no such table: absent (sqlite code 1)
--- as this shows
pragma user_version
>>> 7
--- replicated: incremental_vacuum
create table big(a); insert into big select zeroblob(3000) from (with recursive n(i) as (select 1 union all select i + 1 from n where i < 50) select i from n); drop table big; pragma freelist_count
>>> 51
--- some pages
pragma incremental_vacuum(3)
--- here
pragma freelist_count
>>> 48
--- and all of them
pragma incremental_vacuum
--- here
pragma freelist_count
>>> 0
--- a read: table_info
pragma table_info(t)
>>> 0|a|INTEGER|0|null|1 1|b|TEXT|0|'x'|0
--- a read: table_xinfo
pragma table_xinfo(t)
>>> 0|a|INTEGER|0|null|1|0 1|b|TEXT|0|'x'|0|0 2|c||0|null|0|2
--- a read that is sent alone: table_list
pragma table_list(t)
!!! pragma table_list in a write is not supported: its rows may differ between nodes; send it in a request of its own
--- a read: index_list
pragma index_list(t)
>>> 0|t_b|0|c|0
--- a read: index_info
pragma index_info(t_b)
>>> 0|1|b
--- a read: index_xinfo
pragma index_xinfo(t_b)
>>> 0|1|b|0|nocase|1 1|-1|null|0|BINARY|0
--- a read: foreign_key_list
pragma foreign_key_list(c)
>>> 0|0|t|p|null|NO ACTION|NO ACTION|NONE
--- a read: foreign_key_check
pragma foreign_key_check(c)
>>>
--- a read: integrity_check
pragma integrity_check
>>> ok
--- a read: integrity_check
pragma integrity_check(t)
>>> ok
--- a read: quick_check
pragma quick_check
>>> ok
--- a read that is sent alone: collation_list
pragma collation_list
!!! pragma collation_list in a write is not supported: its rows may differ between nodes; send it in a request of its own
--- a read: page_size
pragma page_size
>>> 4096
--- a read that is sent alone: data_version
pragma data_version
!!! pragma data_version in a write is not supported: its rows may differ between nodes; send it in a request of its own
--- a read: encoding
pragma encoding
>>> UTF-8
--- a read: auto_vacuum
pragma auto_vacuum
>>> 2
--- a read: journal_mode
pragma journal_mode
>>> wal
--- a read: synchronous
pragma synchronous
>>> 1
--- a read: recursive_triggers
pragma recursive_triggers
>>> 0
--- a read: busy_timeout
pragma busy_timeout
>>> 5000
--- a read: query_only
pragma query_only
>>> 0
--- a read: foreign_keys=on
pragma foreign_keys=on
--- no effect: analysis_limit
pragma analysis_limit=10
>>> 0
--- no effect: automatic_index
pragma automatic_index=off
--- no effect: auto_vacuum
pragma auto_vacuum=full
--- no effect: busy_timeout
pragma busy_timeout=100
>>> 5000
--- no effect: cache_size
pragma cache_size=5
--- no effect: cache_spill
pragma cache_spill=off
--- refused: case_sensitive_like
pragma case_sensitive_like=1
!!! pragma case_sensitive_like=1 is not supported: it would change the results of statements on one node only; leave it out
--- no effect: cell_size_check
pragma cell_size_check=1
--- no effect: checkpoint_fullfsync
pragma checkpoint_fullfsync=1
--- refused: count_changes
pragma count_changes=1
!!! pragma count_changes=1 is not supported: it would change the results of statements on one node only; leave it out
--- no effect: data_store_directory
pragma data_store_directory='x'
--- no effect: default_cache_size
pragma default_cache_size=5
--- no effect: empty_result_callbacks
pragma empty_result_callbacks=1
--- no effect: encoding
pragma encoding='utf-16'
--- refused: full_column_names
pragma full_column_names=1
!!! pragma full_column_names=1 is not supported: it would change the results of statements on one node only; leave it out
--- no effect: fullfsync
pragma fullfsync=1
--- no effect: hard_heap_limit
pragma hard_heap_limit=1
>>> 0
--- no effect: hexkey
pragma hexkey='00'
--- refused: ignore_check_constraints
pragma ignore_check_constraints=1
!!! pragma ignore_check_constraints=1 is not supported: it would change the results of statements on one node only; leave it out
--- no effect: journal_mode
pragma journal_mode=delete
>>> wal
--- no effect: journal_size_limit
pragma journal_size_limit=1
>>> -1
--- no effect: key
pragma key='x'
--- of the session: legacy_alter_table
pragma legacy_alter_table=1; pragma legacy_alter_table
>>> 1
--- of another session: legacy_alter_table
pragma legacy_alter_table
>>> 0
--- no effect: legacy_file_format
pragma legacy_file_format=1
--- no effect: locking_mode
pragma locking_mode=exclusive
>>> normal
--- refused: max_page_count
pragma max_page_count=5
!!! pragma max_page_count=5 is not supported: it would change the results of statements on one node only; leave it out
--- no effect: mmap_size
pragma mmap_size=0
>>> 0
--- no effect: module_list
pragma module_list=1
>>> fts5 geopoly rtree rtree_i32
--- no effect: page_size
pragma page_size=1024
--- no effect: parser_trace
pragma parser_trace=1
--- no effect: query_only
pragma query_only=0
--- no effect: read_uncommitted
pragma read_uncommitted=1
--- of the session: recursive_triggers
pragma recursive_triggers=1; pragma recursive_triggers
>>> 1
--- no effect: rekey
pragma rekey='x'
--- refused: reverse_unordered_selects
pragma reverse_unordered_selects=1
!!! pragma reverse_unordered_selects=1 is not supported: it would change the results of statements on one node only; leave it out
--- refused: schema_version
pragma schema_version=1
!!! pragma schema_version=1 is not supported: it would change the results of statements on one node only; leave it out
--- refused: secure_delete
pragma secure_delete=1
!!! pragma secure_delete=1 is not supported: it would change the results of statements on one node only; leave it out
--- no effect: short_column_names
pragma short_column_names=1
--- no effect: shrink_memory
pragma shrink_memory
--- no effect: soft_heap_limit
pragma soft_heap_limit=1
>>> 0
--- no effect: stats
pragma stats
--- no effect: synchronous
pragma synchronous=off
--- no effect: temp_store
pragma temp_store=file
--- no effect: temp_store_directory
pragma temp_store_directory='x'
--- no effect: threads
pragma threads=2
>>> 0
--- refused: trusted_schema
pragma trusted_schema=1
!!! pragma trusted_schema=1 is not supported: it would change the results of statements on one node only; leave it out
--- no effect: wal_autocheckpoint
pragma wal_autocheckpoint=1
>>> 1000
--- no effect: wal_checkpoint
pragma wal_checkpoint
>>> 0|0|0
--- no effect: wal_checkpoint(truncate)
pragma wal_checkpoint(truncate)
>>> 0|0|0
--- refused: writable_schema
pragma writable_schema=1
!!! pragma writable_schema=1 is not supported: a mistake would damage the database of every node; edit a copy from `rsqld backup` with sqlite3, and load it with `rsqld restore`
--- no effect: cache_size
pragma cache_size
>>> -2000
--- no effect: lock_status
pragma lock_status
--- no effect: no_such_pragma
pragma no_such_pragma=1
--- no effect: main.journal_mode
pragma main.journal_mode=off
>>> wal
--- no effect: temp.table_info(t)
pragma temp.table_info(t)
>>>
--- a read that is sent alone: database_list
pragma database_list; insert into t values(1, 2)
!!! pragma database_list in a write is not supported: its rows may differ between nodes; send it in a request of its own
--- a read that is sent alone: function_list
pragma function_list
!!! pragma function_list in a write is not supported: its rows may differ between nodes; send it in a request of its own
--- a read that is sent alone: EXPLAIN
explain insert into t values(1, 2); insert into t values(1, 2)
!!! explain in a write is not supported: its rows may differ between nodes; send it in a request of its own
--- the plan is the same on every node
explain query plan select * from t where b = 'x'
>>> 3|0|63|SEARCH t USING INDEX t_b (b=?)
