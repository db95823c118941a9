//go:build verify

package standins

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// knownOptions contains the compile options in which a driver and a node may differ, by the reason.
var knownOptions = map[string]string{
	"the stand-in imitates it": "LIKE_DOESNT_MATCH_BLOBS DEFAULT_FOREIGN_KEYS",
	"its SQL fails where it is missing": `ENABLE_FTS3 ENABLE_FTS3_PARENTHESIS ENABLE_UPDATE_DELETE_LIMIT ENABLE_FTS5
		ENABLE_GEOPOLY ENABLE_MATH_FUNCTIONS ENABLE_PERCENTILE ENABLE_DBPAGE_VTAB ENABLE_DBSTAT_VTAB SOUNDEX
		ENABLE_OFFSET_SQL_FUNC OMIT_DEPRECATED OMIT_LOAD_EXTENSION`,
	"it only concerns the C interface": `ENABLE_COLUMN_METADATA ENABLE_MEMORY_MANAGEMENT ENABLE_PREUPDATE_HOOK ENABLE_RBU
		ENABLE_SESSION ENABLE_SNAPSHOT ENABLE_UNLOCK_NOTIFY ENABLE_API_ARMOR`,
	"it only concerns speed or files": `ATOMIC_INTRINSICS COMPILER DEFAULT_MEMSTATUS DEFAULT_WAL_SYNCHRONOUS
		DISABLE_INTRINSIC MUTEX_NOOP MUTEX_PTHREADS ENABLE_STAT4 DEFAULT_AUTOVACUUM MAX_MMAP_SIZE`,
}

// compareOptions fails for an option that only one of two lists has, unless it is known.
func compareOptions(t *testing.T, scenario string, node, driver []string) {
	var known []string
	for _, names := range knownOptions {
		known = append(known, strings.Fields(names)...)
	}
	for _, option := range slices.Concat(node, driver) {
		name, _, _ := strings.Cut(option, "=")
		if slices.Contains(node, option) != slices.Contains(driver, option) && !slices.Contains(known, name) {
			t.Errorf("%s: only one side has %s: find out whether it changes results", scenario, option)
		}
	}
}

// TestManualHasAllTags proves that no build tag of mattn/go-sqlite3 was overlooked.
func TestManualHasAllTags(t *testing.T) {
	const mattn = "github.com/mattn/go-sqlite3"
	dir := copyCalls(t)
	run(t, dir, nil, "go", "mod", "download", mattn)
	source := strings.TrimSpace(run(t, dir, nil, "go", "list", "-mod=mod", "-m", "-f", "{{.Dir}}", mattn))
	files, err := filepath.Glob(filepath.Join(source, "*.go"))
	harness.Must(t, err)
	page, count := manual(t), 0
	constraint, tags := regexp.MustCompile(`(?m)^//go:build .*`), regexp.MustCompile(`\w*sqlite\w+`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		harness.Must(t, err)
		for _, tag := range tags.FindAllString(string(constraint.Find(text)), -1) {
			if count++; !strings.Contains(page, "`"+tag+"`") {
				t.Errorf("the manual does not have the tag %s", tag)
			}
		}
	}
	if count == 0 {
		t.Errorf("%s has no tags", source)
	}
}

// TestRefusedBuilds builds from the checkout, as the manual does. The errors precede any connection.
func TestRefusedBuilds(t *testing.T) {
	program := filepath.Join(t.TempDir(), "calls")
	for _, test := range []struct{ tag, driver, name, want string }{
		{"sqlite_secure_delete_fast", "sqlite3", "a.db", "sqlite_secure_delete_fast is not supported"},
		{"icu", "sqlite3", "a.db", "icu is not supported"},
	} {
		run(t, "calls", []string{"CGO_ENABLED=0"}, "go", "build", "-trimpath", "-tags", test.tag, "-o", program)
		out, err := exec.CommandContext(t.Context(), program, "open", test.driver, test.name).CombinedOutput()
		if err == nil || !strings.Contains(string(out), test.want) {
			t.Errorf("%+v: %v: %s", test, err, out)
		}
	}
	for version, want := range map[string]string{
		"v1.47.9": "has no database", "1.48.0": "unknown time zone", "old": "is not a version",
	} {
		t.Setenv("RSQLD_MODERNC_VERSION", version)
		out, err := exec.CommandContext(t.Context(), program, "open", "sqlite", "a.db?_timezone=No").CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("version %s: %v: %s", version, err, out)
		}
	}
}
