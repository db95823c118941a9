package sqlite

import (
	"strings"
	"testing"
	"time"

	reference "github.com/google/uuid"
)

// A library parses the values. They depend only on the seed and the time, and not on earlier calls.
func TestNewUUIDs(t *testing.T) {
	clock, now := NewClock(), time.Date(2022, 2, 22, 19, 22, 22, 0, time.UTC)
	c := mustOpen(t, tempFile(t), WriterOptions(clock))
	for function, version := range map[string]reference.Version{
		"uuid": 4, "uuid4": 4, "gen_random_uuid": 4, "uuid7": 7,
	} {
		values := func(seed uint64) string {
			clock.SetUnixNano(now.UnixNano())
			c.SeedChaCha8([2]uint64{1, 2}, seed)
			return ask(t, c, "SELECT group_concat("+function+"()) FROM generate_series(1, 5000)")
		}
		all, seen, previous := values(1), make(map[reference.UUID]bool), ""
		if all == values(2) || all != values(1) {
			t.Errorf("%s does not follow its seed", function)
		}
		for text := range strings.SplitSeq(all, ",") {
			u, err := reference.Parse(text)
			hasKind := u.Version() == version && u.Variant() == reference.RFC4122
			if err != nil || u.String() != text || !hasKind || seen[u] {
				t.Fatalf("%s returns %s: %v", function, text, err)
			}
			ahead := time.Unix(u.Time().UnixTime()).Sub(now)
			if version == 7 && (text <= previous || ahead < 0 || ahead > time.Millisecond) {
				t.Fatalf("%s follows %s, and is %v ahead of the clock", text, previous, ahead)
			}
			seen[u], previous = true, text
		}
	}
	clock.SetUnixNano(now.Add(time.Millisecond / 2).UnixNano())
	c.SeedRandom(1)
	if got := ask(t, c, "SELECT uuid7()"); !strings.HasPrefix(got, "017f22e2-79b0-7800-") { // RFC 9562, appendix A.6
		t.Errorf("half a millisecond after the time of the RFC's example: %s", got)
	}
	if got := ask(t, inMemory(t), "SELECT uuid7()"); got < "018" {
		t.Errorf("with the wall clock: %s", got)
	}
}

const sampleUUID = "919108f7-52d1-4320-9bac-f847db4148a8"

func TestUUIDConversions(t *testing.T) {
	const digits = "919108F752D143209BACF847DB4148A8"
	c := inMemory(t)
	for want, values := range map[string][]string{
		"'" + sampleUUID + "' X'" + digits + "'": {
			"'" + sampleUUID + "'", "'{" + sampleUUID + "}'", "'" + digits + "'", "x'" + digits + "'",
			"'91-91-" + digits[4:] + "'",
		},
		"NULL NULL": {
			"NULL", "1", "1.5", "''", "x''", "zeroblob(17)", "'sixteen letters.'", "'" + digits[1:] + "'",
			"'" + digits + "0'", "'" + digits + "-'", "'9-" + digits[1:] + "'", "'g" + digits[1:] + "'",
			"CAST('" + sampleUUID + "' AS BLOB)",
		},
	} {
		for _, v := range values {
			if got := ask(t, c, "SELECT quote(uuid_str("+v+")) || ' ' || quote(uuid_blob("+v+"))"); got != want {
				t.Errorf("%s: got %s, want %s", v, got, want)
			}
		}
	}
}

func FuzzParseUUID(f *testing.F) {
	f.Add(sampleUUID)
	f.Add("{-" + sampleUUID)
	f.Fuzz(func(t *testing.T, text string) {
		got, ok := parseUUID([]byte(text))
		want, err := reference.Parse(strings.NewReplacer("-", "", "{", "", "}", "").Replace(text))
		if ok && (err != nil || got != uuid(want)) || !ok && err == nil && want.String() == text {
			t.Errorf("%q: got %x, %t, want %s, %v", text, got, ok, want, err)
		}
	})
}
