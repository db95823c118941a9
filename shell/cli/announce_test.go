package cli

import "testing"

func TestSharedFlags(t *testing.T) {
	flags, _ := startCommand().flags()
	err := flags.Parse([]string{
		"--data", "n1", "--memory", "1GiB", "--archive", "file:///my archive", "--archive-key", "hidden",
		"--join-secret", "@secret", "--election-timeout", "1s", "--http-require-database", "--http-domain", "a.test,b.test",
	})
	const want = " --join-secret @secret --election-timeout 1s --http-domain a.test,b.test --http-require-database=true" +
		" --archive 'file:///my archive' --archive-key @FILE"
	if got := sharedFlags(flags); err != nil || got != want {
		t.Errorf("got%s (%v)\nwant%s", got, err, want)
	}
}
