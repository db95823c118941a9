package process

import (
	"context"
	"fmt"
	"regexp"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

var printedURL = regexp.MustCompile(`HTTP API: +(\S+)`)

// URL returns the URL of the HTTP API that the process has printed at its newest start.
func (p *Process) URL() (string, error) {
	found := printedURL.FindAllStringSubmatch(p.Logs.String(), -1)
	if len(found) == 0 {
		return "", fmt.Errorf("%s has printed no address", p.Name)
	}
	return found[len(found)-1][1], nil
}

// NewUser creates a user and returns the token.
func (p *Process) NewUser(name, role string) (token string) {
	p.t.Helper()
	p.eventually("to add a user", func(ctx context.Context) error {
		rows, err := harness.ControlAt(ctx, p.Config(), "user", "add", name, "role="+role)
		if err == nil {
			token = rows[0][0].(string)
		}
		return err
	})
	return token
}
