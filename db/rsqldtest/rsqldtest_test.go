package rsqldtest_test

import (
	"path/filepath"
	"testing"

	"go.uber.org/goleak"

	"github.com/rsqld/rsqld/db/rsqldtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestExample executes ExampleNew with a real test.
func TestExample(tt *testing.T) {
	t = tt
	ExampleNew()
}

// TestParallel proves that parallel tests have databases of their own, and that nothing of them remains.
func TestParallel(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir) // the parent of all directories of TempDir
	t.Setenv("TMP", dir)
	t.Run("group", func(t *testing.T) {
		for _, name := range []string{"a", "b", "c"} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				for range 2 {
					if _, err := rsqldtest.New(t).Exec("CREATE TABLE city(name TEXT)"); err != nil {
						t.Error(err)
					}
				}
			})
		}
	})
	if left, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(left) > 0 {
		t.Errorf("the tests have left %v, %v", left, err)
	}
}
