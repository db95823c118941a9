//go:build verify

package verify

import (
	"strings"
	"testing"
)

// checkJournal continues a migration of the release. It is done in default and blog, has failed in draft, and has an
// unknown outcome in shop. In the end, each database has executed the script once.
func (s *stores) checkJournal(t *testing.T, current programs) {
	const journal, script = "journal", "UPDATE counter SET n = n + 1; INSERT INTO mirror SELECT n FROM counter"
	migrate := []string{"sql", "--all-databases", "--journal", s.file(journal), "-c", script}
	n := s.open(t, s.old, stopped)
	line := func(state, name string) string { return state + " " + name + "/" + n.databaseID(t, name) + "\n" }
	n.in("draft").Run(t, "sql", "-c", "INSERT INTO mirror VALUES (1)")
	n.refuses(t, "done: 3, done before: 0, failed: 1, not begun: 0, unknown: 0", migrate...)
	n.in("draft").Run(t, "sql", "-c", "DELETE FROM mirror")

	// Without its last line, the journal is that of a command that was killed during the last commit.
	text := strings.TrimSuffix(readFile(t, s.file(journal)), line("done", shop))
	if !strings.HasSuffix(text, line("done", "blog")+line("failed", "draft")+line("committing", shop)) {
		t.Fatalf("the journal lacks a state:\n%s", text)
	}
	s.keep(t, journal, text)
	n.Stop(t)

	n = s.start(t, current).awaitUpgrade(t)
	n.refuses(t, "done: 1, done before: 2, failed: 0, not begun: 0, unknown: 1", migrate...)
	s.keep(t, journal, readFile(t, s.file(journal))+line("done", shop))
	n.Run(t, migrate...)
	for _, name := range s.databases(t, n) {
		n.in(name).expect(t, "SELECT n, id FROM counter, mirror", "1,1")
	}
}
