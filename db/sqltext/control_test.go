package sqltext

import "testing"

// TestParseControl proves that all forms of the statements that begin or end a transaction are recognized, and no other
// text.
func TestParseControl(t *testing.T) {
	for text, want := range map[string]Control{
		"begin": Begin, "BEGIN;": Begin, " begin transaction ; ;": Begin, "Begin Deferred": Begin,
		"begin/* now */immediate -- x\n transaction;": BeginImmediate, "begin exclusive": BeginImmediate,
		"begin transaction t": Begin, "begin immediate transaction [my own]": BeginImmediate, "commit transaction 't'; ": Commit,
		"begin t": NoControl, "begin transaction t u": NoControl, "rollback transaction to": NoControl,
		"begin concurrent": BeginConcurrent, "BEGIN Concurrent TRANSACTION t;": BeginConcurrent, "begin deferred concurrent": NoControl,
		"commit": Commit, "END": Commit, "end transaction": Commit, "commit transaction;": Commit,
		"rollback": Rollback, "rollback transaction; -- done": Rollback, "/* a */ rollback /* b": Rollback,
		"": NoControl, ";": NoControl, "begin concurrent immediate": NoControl, "begin; insert into t values(1)": NoControl, "begins": NoControl,
		"rollback to a": NoControl, "rollback transaction to savepoint a": NoControl, "commit transaction transaction": NoControl,
		"end if": NoControl, "savepoint a": NoControl, "select 'begin'": NoControl, "'begin'": NoControl, "begin_": NoControl, "commit 1": NoControl,
		"; begin": Begin, "begin;;": Begin, "begin /*": NoControl, "begin \"transaction\"": NoControl, "begin immediate deferred": NoControl, "begin é": NoControl,
	} {
		if got := ParseControl(text); got != want {
			t.Errorf("%q is %d, want %d", text, got, want)
		}
	}
}
