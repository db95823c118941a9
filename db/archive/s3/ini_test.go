package s3

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"gopkg.in/ini.v1"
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
	for value, want := range map[string]string{`"a#b" # note`: "a#b", "'a'": "a", `"a #b" ; c`: "a #b", "it's # it's": "it's",
		"# none": "", "": ""} {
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
	if f.err == nil && f.source.IsExpired() {
		t.Error("keys without an expiration are not kept")
	}
	config := writeFile(t, "[default]\ncredential_process = sh -c 'echo log in first >&2; exit 1'")
	setenv(t, "ACCESS_KEY_ID=", "SECRET_ACCESS_KEY=", "CONFIG_FILE="+config)
	said := fmt.Sprint(search(nil, "").err)
	if !strings.Contains(said, "log in first") || !strings.Contains(said, config) {
		t.Errorf("a process that fails: %s", said)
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

// The keys are those that botocore finds. It refuses the files for which want is empty.
func TestProfileFiles(t *testing.T) {
	const keys = "aws_access_key_id = id\naws_secret_access_key = s\n"
	const old = "[default]\naws_access_key_id = old\naws_secret_access_key = o\naws_session_token = OLD\n"
	const process = `credential_process = echo '{"Version":1, "AccessKeyId":"id", "SecretAccessKey":"a #b"}'`
	for _, test := range []struct{ profile, credentials, config, want string }{
		{credentials: "[default]\n" + keys, config: old, want: "id/s/"},
		{credentials: "[default]\naws_session_token = T\n", config: "[default]\n" + keys, want: "id/s/"},
		{credentials: "[default]\n" + keys, config: "[default]\naws_session_token = T\n", want: "id/s/"},
		{credentials: "[default]\nregion = r\n", config: old, want: "old/o/OLD"},
		{credentials: "[default]\naws_access_key_id = id\n", config: old},
		{credentials: "[default]\n" + keys + "aws_security_token = T\n", config: old, want: "id/s/T"},
		{credentials: "[default]\n  aws_session_token =\n  aws_access_key_id = id\n  aws_secret_access_key = s\n", want: "id/s/"},
		{config: "[default]\n s3 =\n  a = b\n\n # c\n aws_access_key_id = id\n aws_secret_access_key = s\n", want: "id/s/"},
		{credentials: " [other]\n region =\n [default]\n" + keys, want: "id/s/"},
		{profile: "a b", config: "[profile \"a b\"]\n" + keys, want: "id/s/"},
		{profile: "a", config: "[profile  'a']\n" + keys, want: "id/s/"},
		{config: "[default]\n" + process, want: "id/a #b/"},
	} {
		if runtime.GOOS == "windows" && strings.Contains(test.config, process) {
			continue // it has no program echo
		}
		setenv(t, "ACCESS_KEY_ID=", "SECRET_ACCESS_KEY=", "EC2_METADATA_DISABLED=true", "PROFILE="+test.profile,
			"SHARED_CREDENTIALS_FILE="+writeFile(t, test.credentials), "CONFIG_FILE="+writeFile(t, test.config))
		f, got := search(nil, ""), ""
		if f.err == nil {
			got = f.value.AccessKeyID + "/" + f.value.SecretAccessKey + "/" + f.value.SessionToken
		}
		if got != test.want {
			t.Errorf("%+v: %q, %v", test, got, f.err)
		}
	}
}

func TestCommentAfterCommand(t *testing.T) {
	for _, command := range []string{`p 'a #b'`, `p --k="a ;b #c"`, `p a\ #b`, `p "it's"`} {
		if got := cutComment("credential_process", command+" # it's a note"); got != command && runtime.GOOS != "windows" {
			t.Errorf("%q gives %q", command, got)
		}
	}
}

// No content of a file causes a panic, or hides the keys of a later section.
func FuzzLinesBeforeProfile(f *testing.F) {
	f.Add(" s3 =\n  a = 'b #c\ncredential_process = \\ #\"")
	f.Fuzz(func(t *testing.T, before string) {
		content, err := ini.LoadSources(iniOptions, protectValues([]byte(before+"\n[profile 'z z']\n aws_access_key_id = id\n")))
		if err != nil {
			t.Skip()
		}
		p := profile{name: "z z", settings: make(map[string]string)}
		if p.add(content); p.settings["aws_access_key_id"] != "id" {
			t.Errorf("after %q: %v", before, p.settings)
		}
	})
}
