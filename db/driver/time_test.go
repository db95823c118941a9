package driver

import (
	"database/sql"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func TestTimesOfOtherDrivers(t *testing.T) {
	for text, want := range map[string]string{
		"2021-03-04 05:06:07.089 +00:00":            "2021-03-04 05:06:07.089 +0000 UTC", // Sequelize
		"2021-03-04 05:06:07.5 +0545 +0545":         "2021-03-04 05:06:07.5 +0545 +0545", // modernc.org/sqlite
		"2021-03-04 05:06:07 -0300 -03":             "2021-03-04 05:06:07 -0300 -03",
		"2021-03-04 05:06:07 +0100 CET m=+0.000123": "2021-03-04 05:06:07 +0100 CET",
		"2021-03-04 05:06:07 +0100 office":          "2021-03-04 05:06:07 +0100 office",
		"2021-03-04 05:06:07 UTC":                   "2021-03-04 05:06:07 +0000 UTC",
		"2021-03-04 05:06:07.1234567+00":            "2021-03-04 05:06:07.1234567 +0000 UTC",
		"2021-03-04T05:06:07.000+0000":              "2021-03-04 05:06:07 +0000 UTC",
		"2021-03-04":                                "2021-03-04 00:00:00 +0000 UTC",
		"2021-03-04 05:06:07 CET":                   "", // a name alone is ambiguous
		"2021-03-04 05:06:07 +0100 or later":        "",
		"2021-03-04 05:06:07 PM":                    "",
		"2021-03-04 +01":                            "",
		"2021-03-04x05:06":                          "",
		"2021-13-04":                                "",
	} {
		if got, ok := ParseTime(text); ok != (want != "") || ok && got.String() != want {
			t.Errorf("%q is %v, %v; want %q", text, got, ok, want)
		}
	}
}

// FuzzParseTime proves that a time is read as package time writes it, and that no other text causes a panic.
func FuzzParseTime(f *testing.F) {
	f.Add("2021-03-04 05:06 +", int32(1600000000), int8(23))
	f.Fuzz(func(t *testing.T, text string, seconds int32, quarters int8) {
		ParseTime(text)
		want := time.Unix(int64(seconds), 500).In(time.FixedZone("", int(quarters)%56*900))
		for _, written := range []string{want.String(), want.Format(time.RFC3339Nano), want.Format("2006-01-02 15:04:05.999999999 -07:00")} {
			if got, ok := ParseTime(written); !ok || !got.Equal(want) {
				t.Errorf("%q is %v, %v", written, got, ok)
			}
		}
	})
}

// TestTimeFormat proves that time_format determines how times are sent, and whether integers become times.
func TestTimeFormat(t *testing.T) {
	at := time.Date(2024, 2, 29, 14, 0, 0, 120_000_000, time.FixedZone("", 2*3600))
	stored := []any{int64(1600000000), int64(1600000000123), int64(1600000000123456789), int64(7)}
	for key, want := range map[string]struct {
		text string
		read []any
	}{
		"":                  {"2024-02-29 12:00:00.12", stored},
		"time_format=zoned": {"2024-02-29 12:00:00.12+00:00", []any{time.Unix(1600000000, 0).UTC(), time.UnixMilli(1600000000123).UTC(), stored[2], stored[3]}},
	} {
		config, err := ParseDSN("n1:1/?" + key)
		if err != nil {
			t.Fatal(err)
		}
		f := newFake(1)
		f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
			id := frame.GetExecute().GetId()
			s.send(columns(id, "a DATETIME", "b TIMESTAMP", "c DATE", "d INTEGER"), rowsFrame(id, stored), done(id, &sqlpb.Done{}))
		}
		pool, read := sql.OpenDB(f.connector(t, config)), make([]any, 4)
		err = pool.QueryRow("select", at, &at, sql.NullTime{Time: at, Valid: true}, "text").Scan(&read[0], &read[1], &read[2], &read[3])
		if err = errors.Join(err, pool.Close()); err != nil || !reflect.DeepEqual(read, want.read) {
			t.Errorf("%q: read %v, %v; want %v", key, read, err, want.read)
		}
		if _, err := all(t.Context(), f.open(t, config), Request{SQL: "select", Args: []any{at, &at, at, "text"}}); err != nil {
			t.Fatal(err)
		}
		for _, x := range f.nodes[0].executed() {
			if got := x.Statements[0].Args; string(got) != string(wire.AppendRow(nil, []any{want.text, want.text, want.text, "text"})) {
				t.Errorf("%q: sent %q, want %s", key, got, want.text)
			}
		}
	}
	if _, err := ParseDSN("n1/?time_format=unix"); !errors.Is(err, ErrConfig) {
		t.Errorf("an unknown format: %v", err)
	}
}
