package process

import (
	"fmt"
	"os"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/shell/cli"
)

// configured is the first argument of this test program when it runs rsqld with settings that have no flag. The
// lifetime of the certificates and the command follow.
const configured = "run-rsqld-with-certificates-for"

// runConfigured runs rsqld with args and returns its exit code.
func runConfigured(lifetime string, args []string) int {
	d, err := time.ParseDuration(lifetime)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	e := cli.OS()
	e.Args = args
	e.Configure = func(config *db.Config) {
		db.MachineOf(config).CertificateLifetime, config.ElectionTimeout, config.NoLeaderWait = d, 2*time.Second, 10*time.Second
	}
	return cli.Main(e)
}
