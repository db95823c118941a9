package admin

import (
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// Arguments that are accepted have a valid name and the number that they spell, and never drop the default database.
func FuzzDatabaseRequest(f *testing.F) {
	for _, line := range []string{"create a", "create a max_bytes=5", "create ../a", "create a id=5", "drop a id=0", "drop a id=7",
		"drop default", "limit a", "limit a -1", "limit a 9223372036854775808", "list", ""} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.SplitN(line, " ", 3)
		r, err := parseDatabaseRequest(args)
		if err != nil {
			return
		}
		spelled := int64(0)
		if len(args) == 3 && r.From == "" {
			spelled, err = strconv.ParseInt(args[2][strings.Index(args[2], "=")+1:], 10, 64)
		}
		if err != nil || r.MaxBytes+int64(r.ID) != spelled || spelled < 0 || model.CheckDatabaseName(r.name) != nil ||
			r.action == "drop" && (r.name == model.DefaultDatabase || len(args) == 3 && r.ID == 0) {
			t.Errorf("%q is parsed as %+v", line, r)
		}
	})
}

func TestDatabaseArguments(t *testing.T) {
	for line, want := range map[string]control.DatabaseOptions{
		"create shop":                          {},
		"create shop from=default max_bytes=5": {From: "default", MaxBytes: 5},
		"drop shop id=7":                       {ID: 7},
		"limit shop 5":                         {MaxBytes: 5},
		"limit default 0":                      {},
	} {
		words := strings.Fields(line)
		if got, err := parseDatabaseRequest(words); err != nil || got != (databaseRequest{words[0], words[1], want}) {
			t.Errorf("%s: got %+v, %v", line, got, err)
		}
	}
	for line, says := range map[string]string{
		"create":                 "create NAME",
		"create ../a":            `"../a"`,
		"create a from=../b":     `"../b"`,
		"create a from=b from=c": `"from=c" is not valid`,
		"create a max_bytes=1GB": "with a whole number",
		"limit shop":             "limit NAME BYTES",
		"limit shop -1":          "with a whole number",
		"drop shop id=0":         `"id=0" is not valid`,
		"drop default":           "cannot be dropped",
		"list":                   "the command databases",
	} {
		if _, err := parseDatabaseRequest(strings.Fields(line)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %s", line, err, says)
		}
	}
}
