package hrana_test

import (
	"fmt"
	"net/http"
	"testing"
)

// A DROP TABLE is refused if it depends on a pragma of an earlier stream to keep the rows of another table.
func TestRebuildInSeveralStreams(t *testing.T) {
	const off, on = "PRAGMA foreign_keys=OFF;", "PRAGMA foreign_keys=ON"
	for name, test := range map[string]struct {
		before  []string
		drop    string
		node    int // of the DROP
		refused bool
		posts   int
	}{
		"after the pragma":      {[]string{off}, "DROP TABLE `User`;", 1, true, 2},
		"at another node":       {[]string{off, "create table __new_user(id)"}, "drop table if exists main.user", 2, true, 2},
		"without references":    {[]string{off, "update post set user = null"}, "drop table user", 1, false, 2},
		"without the pragma":    {nil, "drop table user", 1, false, 0},
		"after its end":         {[]string{off, on}, "drop table user", 1, false, 0},
		"with the pragma again": {[]string{off}, off + "drop table user", 1, false, 2},
	} {
		t.Run(name, func(t *testing.T) {
			withServers(t, 2, func(t *testing.T, s *servers) {
				alone := func(node int, sql string) answer {
					return s.pipeline(t, node, fmt.Sprintf(`{"requests":[{"type":"sequence","sql":%q},{"type":"close"}]}`, sql))
				}
				const schema = "create table user(id integer primary key); create table post(user references user on delete cascade);" +
					"insert into user values(1); insert into post values(1), (1)"
				for _, sql := range append([]string{schema}, test.before...) {
					alone(1, sql).expect(t, http.StatusOK, `"results":[{"type":"ok"`)
				}
				if got := alone(test.node, test.drop); test.refused {
					got.expect(t, http.StatusBadRequest, "rsqld set sql.foreign_keys=off")
				} else {
					got.expect(t, http.StatusOK, `"results":[{"type":"ok"`)
				}
				count := s.pipeline(t, 1, executeBody("select count(*) from post"))
				count.expect(t, http.StatusOK, fmt.Sprintf(`"value":"%d"`, test.posts))
			})
		})
	}
}
