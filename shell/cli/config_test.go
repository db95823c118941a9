package cli

import "testing"

func TestConfigComments(t *testing.T) {
	for written, want := range map[string]string{
		"alpha  # first node": "alpha", "alpha\t#1": "alpha", "a#b": "a#b", "#1": "#1", "# none": "", "a b": "a b",
		`"a # b"`: "a # b", `" a " # say "b"`: " a ", `"a"b"`: `a"b`, `""`: "",
	} {
		if got, err := parseConfig("# a\n\nname = " + written + "\n"); err != nil || len(got) != 1 || got[0] != (setting{3, "name", want}) {
			t.Errorf("%s: %+v, %v", written, got, err)
		}
	}
}

func TestConfigEncoding(t *testing.T) {
	for _, content := range []string{"\ufeff# a\rname = b\r", "\xff\xfen\x00a\x00m\x00e\x00=\x00b\x00\r\x00\n\x00"} {
		if got := startedWith(newWorld("--config", writeFile(t, t.TempDir(), "conf", content))).Name; got != "b" {
			t.Errorf("%q gives the name %q", content, got)
		}
	}
}

func TestStdinHasOneUse(t *testing.T) {
	for _, flag := range []string{"--token=@-", "--cred=-"} {
		newWorld("sql", flag, "-f", "-").expect(t, 2, "", "standard input cannot contain both")
	}
}
