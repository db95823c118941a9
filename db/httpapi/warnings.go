package httpapi

import (
	"fmt"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/node/survey"
)

// Warnings runs the health checks of the Server. Pass it to [github.com/rsqld/rsqld/db.Node.AddHealthCheck].
func (s *Server) Warnings() []control.Warning {
	return append(
		survey.HTTPCertificate.Warn(s.files.warning(),
			"renew the files of --http-cert and --http-key; the node reads them without a restart"),
		survey.HTTPConnections.Warn(s.listener.refused.warning(),
			"let clients reuse and close their connections, or spread them over more nodes")...)
}

// warning says why HTTPS clients fail or will fail soon, or returns "".
func (f *certificateFiles) warning() string {
	if f == nil {
		return ""
	}
	leaf := f.current().Leaf
	// Tools renew a certificate when a third of its lifetime is left.
	const day = 24 * time.Hour
	notice := min(max(leaf.NotAfter.Sub(leaf.NotBefore)/4, 2*day), 14*day)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch end := leaf.NotAfter.UTC().Format(time.RFC3339); {
	case f.failed != nil:
		return fmt.Sprintf("cannot read the certificate for HTTPS, and uses one that ends at %s: %v", end, f.failed)
	case time.Now().After(leaf.NotAfter):
		return "the certificate for HTTPS has expired at " + end
	case time.Now().Before(leaf.NotBefore):
		return "the certificate for HTTPS is not valid yet"
	case time.Until(leaf.NotAfter) < notice:
		return "the certificate for HTTPS expires at " + end
	}
	return ""
}

// refusalTime is for how long a refused connection is a warning. It exceeds the delay of the alert.
const refusalTime = 10 * time.Minute

// lastRefusal is the last connection that a listener had no room for.
type lastRefusal struct {
	mu  sync.Mutex // guards the fields below
	at  time.Time
	why error
}

// note records a refusal, unless why is nil.
func (r *lastRefusal) note(why error) {
	if why != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.at, r.why = time.Now(), why
	}
}

func (r *lastRefusal) warning() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) > refusalTime {
		return ""
	}
	return fmt.Sprintf("has refused an HTTP connection at %s: %v", r.at.UTC().Format(time.RFC3339), r.why)
}
