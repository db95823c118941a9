package s3

import (
	"runtime"
	"slices"
	"strings"
	"testing"
)

func readSecret(t *testing.T, line string) string {
	t.Setenv("AWS_PROFILE", "")
	p, err := readProfile(writeFile(t, "[default]\n"+line+"\naws_access_key_id = id\n"))
	if err != nil || p.settings["aws_access_key_id"] != "id" {
		t.Fatalf("%q: %+v, %v", line, p, err)
	}
	return p.settings["aws_secret_access_key"]
}

func TestSecretsAreTakenLiterally(t *testing.T) {
	for _, secret := range []string{"a#b", "a;b", "#a", `a\`, "`a", "`a`b", `"""a`, `"a"b"`, "a=b:c=", "%(aws_access_key_id)s", "a b"} {
		for _, form := range []string{"aws_secret_access_key = X", "AWS_Secret_Access_Key=X\r", "aws_secret_access_key: X\t; note # too"} {
			if line := strings.Replace(form, "X", secret, 1); readSecret(t, line) != secret {
				t.Errorf("%q gives %q", line, readSecret(t, line))
			}
		}
	}
	for value, want := range map[string]string{`"a#b" # note`: "a#b", "'a'": "a", "# none": "", "": ""} {
		if got := readSecret(t, "aws_secret_access_key = "+value); got != want {
			t.Errorf("%q gives %q, want %q", value, got, want)
		}
	}
}

func FuzzSecret(f *testing.F) {
	f.Add("`a#b\\")
	f.Fuzz(func(t *testing.T, secret string) {
		if len(secret) < 2 || strings.ContainsAny(secret[:1], `"'`) || strings.ContainsFunc(secret, func(r rune) bool { return r <= ' ' || r > '~' }) {
			t.Skip()
		}
		if got := readSecret(t, "aws_secret_access_key = "+secret); got != secret {
			t.Errorf("%q gives %q", secret, got)
		}
		if words, err := splitCommand(secret); err == nil && len(words) != 1 {
			t.Errorf("%q has the words %q", secret, words)
		}
	})
}

func TestCredentialProcess(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs echo, and the backslashes of POSIX")
	}
	t.Setenv("AWS_PROFILE", "")
	f := search(nil, writeFile(t, "[default]\n"+`Credential_Process = echo '{"Version":1, "AccessKeyId":"id", "SecretAccessKey":"a#b;c"}'`))
	if f.err != nil || f.value.AccessKeyID != "id" || f.value.SecretAccessKey != "a#b;c" {
		t.Errorf("got %+v", f)
	}
	// The words are those of Python's shlex.split, which the AWS CLI uses.
	got, err := splitCommand(`"/my dir/x"  a\ b '' 'c\'"d\"\e"`)
	if want := []string{"/my dir/x", "a b", "", `c\d"\e`}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := splitCommand(`x "y`); err == nil {
		t.Errorf("an open quotation gives %q", got)
	}
}
