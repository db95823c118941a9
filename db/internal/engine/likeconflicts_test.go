package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Each write that can cause a conflict changes the stamp. Ordinary writes do not, so they hold no upgrade.
func TestLikeStamp(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{uint32(model.UniformLike) - 1, uint32(model.UniformLike)} {
		l, e := openAt(t, version)
		l.session = &model.SessionValues{Switches: sqlite.NoLikeBlobs}
		l.must(e, `create table indexed(a); create index i on indexed(a) where a like 'k%';
			create table stored(a, g as (a glob 'k*') stored); create table checked(a check ((a like 'k%') >= 0));
			create table plain(a); insert into plain values (x'6b');
			create table unindexed(a); insert into unindexed values (x'6b')`)
		for sql, changes := range map[string]bool{
			"insert into indexed values ('k'), (x'7a')": false, "update plain set a = a where a like 'k%'": false,
			"insert into indexed values (x'6b')": true, "insert into stored values (x'6b')": true,
			"insert into checked select a from plain": true, "alter table indexed add check ((a like 'k%') >= 0)": true,
			"create index j on unindexed(a) where a like 'k%'": true, "create index k on unindexed(a glob 'k*')": true,
			"create table unrelated(a check (a like 'k%'))": false,
		} {
			before := e.LikeStamp()
			if l.must(e, sql); (e.LikeStamp() != before) != changes {
				t.Errorf("version %d: %s changes the stamp: %t", version, sql, !changes)
			}
		}
	}
}

// No session can make LIKE skip blobs, and only one exact text gets no error for asking.
func TestUniformLike(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, uint32(model.UniformLike))
	l.session = &model.SessionValues{Switches: sqlite.NoLikeBlobs}
	l.must(e, "create table t(a check (a like 'k%'), g as (a like 'k%') stored); create index i on t(g) where a like 'k%'",
		"PRAGMA like_blobs=false", "pragma like_blobs=on", "insert into t values (x'6b')")
	for _, sql := range []string{"select g from t indexed by i where a like 'k%'", "pragma like_blobs"} {
		if got := readWith(t, e, sqlite.NoLikeBlobs, sql); got != "1" {
			t.Errorf("%s returns %s", sql, got)
		}
	}
	for _, off := range []string{"off", "0", "false"} {
		sql := "pragma like_blobs=" + off
		for _, got := range []string{readWith(t, e, 0, sql), fmt.Sprint(l.run(e, sql, "delete from t").Err)} {
			if !strings.Contains(got, "add typeof(column) <> 'blob'") {
				t.Errorf("%s returns %s", sql, got)
			}
		}
	}
}
