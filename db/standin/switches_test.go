package standin

import "testing"

func TestLocalTimeInOlderCluster(t *testing.T) {
	for statement, refused := range map[string]bool{
		"SELECT datetime(max(at), 'LocalTime') FROM t":        true,
		"INSERT INTO t VALUES (strftime('%s', ?, 'utc'))":     true,
		"INSERT INTO t VALUES (date('now'), 'UTC')":           false,
		"CREATE TABLE t(a DEFAULT (date('now','localtime')))": false,
		"SELECT 'utc')": false,
	} {
		if err := (switches{areIgnored: true}).check(statement); (err != nil) != refused {
			t.Errorf("%s: %v", statement, err)
		}
		if err := (switches{areIgnored: true, utc: true}).check(statement); err != nil {
			t.Errorf("%s in UTC: %v", statement, err)
		}
	}
}
