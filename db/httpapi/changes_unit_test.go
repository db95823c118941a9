package httpapi

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// Texts that are not UTF-8 keep their bytes, wherever they are in an event. An event about a whole table has no rows.
func TestChangeEncoding(t *testing.T) {
	for want, change := range map[string]driver.Change{
		`"insert","table":{"text_base64":"5A=="},"key":{"k":{"text_base64":"TeRs"}},"before":null,"after":{"k":{"text_base64":"TeRs"},` +
			`"{\"text_base64\":\"9g==\"}":"ö","{\"text_base64\":\"eyJ0ZXh0X2Jhc2U2NCI6\"}":null}`: {
			Operation: driver.OperationInsert, Table: "\xe4", Key: []string{"k"},
			Columns: []string{"k", "\xf6", `{"text_base64":`}, After: []any{"M\xe4l", "ö", nil}},
		`"schema","sql":{"text_base64":"5A=="}`: {Operation: driver.OperationSchema, SQL: "\xe4"},
		`"restore","table":"t"`:                 {Operation: driver.OperationRestore, Table: "t"},
	} {
		want = `data: {"index":0,"operation":` + want + `,"last":false}` + "\n\n"
		var got strings.Builder
		if err := (&eventWriter{out: &got}).change(change); err != nil || got.String() != want {
			t.Errorf("%v\ngot  %swant %s", err, &got, want)
		}
	}
}
