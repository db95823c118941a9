package standins

import (
	"context"
	"log/slog"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/standin"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// testNode is a cluster of one node, which stops at the end of its test.
type testNode struct {
	*db.Node
	t      *testing.T
	config db.Config
}

func startNode(t *testing.T) *testNode {
	n := &testNode{t: t, config: db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}}
	n.start()
	t.Cleanup(n.abort)
	return n
}

// start starts the node. After abort, it has its former address and data.
func (n *testNode) start() {
	node, err := db.Open(n.t.Context(), n.config)
	harness.Must(n.t, err)
	n.Node, n.config.Listen = node, node.Address()
}

// abort stops the node at once.
func (n *testNode) abort() { harness.Must(n.t, n.Abort(context.Background())) }

func (n *testNode) dsn() string {
	return "rsqld://" + n.config.Listen + "/?cred=" + url.QueryEscape(filepath.Join(n.config.Data, "admin.pem"))
}

// name returns the parsed DSN, with further options such as "&_txlock=immediate".
func (n *testNode) name(options string) *standin.Name {
	name, err := standin.ParseName(n.dsn() + options)
	harness.Must(n.t, err)
	return name
}
