//go:build figures

package figures

import (
	"os"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/process"
)

func TestMain(m *testing.M) { os.Exit(process.RunTests(m)) }
