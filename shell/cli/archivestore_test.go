package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
)

func TestLocalPath(t *testing.T) {
	for _, test := range []struct{ path, system, want string }{
		{"/C:/backup/shop", "windows", `C:\backup\shop`}, {"//server/share", "windows", `\\server\share`}, {"/b", "windows", `\b`},
		{"/C:/backup", "linux", "/C:/backup"},
	} {
		if got := localPath(test.path, test.system); got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

// TestArchiveFlags proves that --archive-key either encrypts or is an error, and that no error shows a secret.
func TestArchiveFlags(t *testing.T) {
	key, err := archive.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_ENDPOINT_URL", "")
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	dir := t.TempDir()
	file, address := filepath.Join(dir, "keys"), "--archive="+fileURL(dir)
	if err := os.WriteFile(file, []byte(key+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	secret := key[len(key)-20 : len(key)-2]
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{address, "--archive-key=@" + file}, "*archive.encrypted <nil>"},
		{[]string{address, "--archive-key=" + key}, "*archive.encrypted <nil>"},
		{[]string{address, "--archive-key="}, "there is no key"},
		{[]string{address, "--archive-key=" + file}, "neither @FILE nor a key"},
		{[]string{address, "--archive-key=" + key[:len(key)-1]}, "incomplete"},
		{[]string{address, "--archive-key=@" + file + ".missing"}, "keys.missing"},
		{[]string{address, "--archive-key=@" + dir}, "reading the keys"},
		{[]string{"--archive-key=@" + file}, "add --archive"},
		{[]string{address + "?key=" + secret}, "takes no credentials and no options"},
		{[]string{address + "?endpoint=" + secret}, "AWS_ENDPOINT_URL"},
		{[]string{"--archive=file://id:" + secret + "@/x"}, "takes no credentials and no options"},
		{[]string{"--archive=file://id:" + secret + "/@/x"}, "is neither"},
	} {
		var o archiveOptions
		var log strings.Builder
		config := db.Config{Logger: newLogger(&log, "warn", "text")}
		flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
		o.flags(flags)
		if err := flags.Parse(test.args); err != nil {
			t.Fatal(err)
		}
		err := o.configure(&config)
		got := fmt.Sprintf("%T %v %s", config.Archive, err, &log)
		if err == nil {
			got += o.address // the node prints it
		}
		if !strings.Contains(got, test.want) || strings.Contains(got, secret) {
			t.Errorf("%v: %s", test.args, got)
		}
	}
}

// fileURL returns the address of an archive in a directory. On Windows, a slash precedes the drive.
func fileURL(dir string) string { return "file:///" + strings.TrimPrefix(filepath.ToSlash(dir), "/") }
