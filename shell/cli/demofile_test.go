package cli

import "testing"

// TestFileThatIsNoDatabase proves that the content of a file selects the hint, before a cluster is started.
func TestFileThatIsNoDatabase(t *testing.T) {
	for content, hint := range map[string]string{
		"name,people\nLima,1\n":               "`.import ",
		"update,delete\n1,2\n":                "`.import ",
		`[{"a": 1}]`:                          "`.import ",
		"\ufeff-- schema\nCREATE TABLE t(a);": "`rsqld sql -f FILE`",
		".mode csv\nselect 1;":                "`.read ",
		"\xff\xfea\x00,\x00":                  "`.import ",
		"\x01\x02\x03\x04\x00\x05":            "no text",
	} {
		newWorld(writeFile(t, t.TempDir(), "file", content)).expect(t, 1, "", hint)
	}
	for _, content := range []string{"SQLite format 3\x00", "PRAGMA foreign_keys=OFF;\nBEGIN;", "BEGIN TRANSACTION;",
		"PRAGMA defer_foreign_keys=TRUE;"} {
		if err := checkDemoFile(writeFile(t, t.TempDir(), "file", content)); err != nil {
			t.Errorf("%q: %v", content, err)
		}
	}
}
