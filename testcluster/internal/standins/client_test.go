//go:build verify

package standins

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

var modulesOfNode = regexp.MustCompile(`minio|aws-sdk-go|automemlimit`)

// TestClientCopy proves that the modules of make client are complete on every system, that they impose on a program
// only the modules that the driver uses, and that a program works with them.
func TestClientCopy(t *testing.T) {
	run(t, root, nil, "make", "client")
	client := filepath.Join(root, "bin", "client")
	for _, system := range []string{"linux", "darwin", "windows"} {
		for _, dir := range []string{".", "db/standin/mattn", "db/standin/modernc", "db/standin/glebarez"} {
			run(t, filepath.Join(client, dir), []string{"GOOS=" + system}, "go", "list", "-deps", "./...")
		}
	}
	const want = "github.com/planetscale/vtprotobuf golang.org/x/sys golang.org/x/text google.golang.org/protobuf"
	direct := run(t, client, nil, "go", "list", "-m", "-f", "{{if not (or .Main .Indirect)}}{{.Path}}{{end}}", "all")
	if got := strings.Join(strings.Fields(direct), " "); got != want {
		t.Errorf("the client requires %s, want %s", got, want)
	}

	dir := moveToCopy(t, "testdata/moved")
	if modules := run(t, dir, nil, "go", "list", "-m", "all"); modulesOfNode.MatchString(modules) {
		t.Errorf("the program has the dependencies of a node:\n%s", modules)
	}
	if text := run(t, dir, nil, "go", "list", "-m", "golang.org/x/text"); text != "golang.org/x/text v0.14.0\n" {
		t.Errorf("the program is raised to %s", text)
	}
	dsn := fmt.Sprintf(startCluster(t, "shop"), "shop")
	program := builderIn(dir, []string{"CGO_ENABLED=0"})(t, "")
	home := t.TempDir()
	mapped := "RSQLD_FILES=" + filepath.Join(home, "shop.db") + "=" + dsn
	printed := run(t, home, []string{mapped}, program, "shop.db", dsn)
	if printed != "sqlite3\nsqlite3,sqlite\nsqlite3,sqlite,rsqld\n" {
		t.Errorf("the program prints %q", printed)
	}
}

// moveToCopy returns a new module with the files of a program, and with the replacements that the manual gives.
func moveToCopy(t *testing.T, program string) (dir string) {
	dir = t.TempDir()
	harness.Must(t, os.CopyFS(dir, os.DirFS(program)))
	run(t, dir, nil, "go", "mod", "init", "example.com/moved")
	clone, err := filepath.Abs(root)
	harness.Must(t, err)
	page, err := os.ReadFile(filepath.Join(root, "docs", "move.md"))
	harness.Must(t, err)
	lines := regexp.MustCompile(`go mod edit -replace (\S+)=\$HOME/rsqld(/bin/client\S*)`)
	for _, found := range lines.FindAllStringSubmatch(string(page), -1) {
		run(t, dir, nil, "go", "mod", "edit", "-replace", found[1]+"="+clone+found[2])
	}
	run(t, dir, nil, "go", "mod", "tidy")
	return dir
}
