package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/transport/client"
)

// initTimeout limits the creation of a cluster. A node first asks all others, which may be unreachable.
const initTimeout = 20 * time.Second

func initCommand() command {
	return command{
		name: "init", args: "HOST[:PORT]", most: 1, summary: "create a cluster from nodes that were started with --join and --join-secret; run it once",
		define: func(flags *pflag.FlagSet) action {
			secret := flags.String("join-secret", "", "`SECRET` of the nodes, or @FILE to read it from a file")
			return func(ctx context.Context, e *Environment, args []string) error {
				switch {
				case len(args) == 0:
					return usageError("no node given; usage: rsqld init HOST[:PORT], with the address of one of the nodes")
				case *secret == "":
					return usageError("no join secret: use --join-secret @FILE or RSQLD_JOIN_SECRET, with the secret of the nodes")
				}
				return e.init(ctx, args[0], *secret)
			}
		},
	}
}

// init creates a cluster. An interruption has no effect on a node that has received the request.
func (e *Environment) init(ctx context.Context, address, secret string) error {
	ctx, cancel := client.WithTimeout(ctx, initTimeout)
	defer cancel()
	ctx, stop := e.untilSignal(ctx, nil, os.Interrupt)
	defer stop()
	cluster, created, err := db.Init(ctx, address, secret)
	switch {
	case errors.Is(err, db.ErrUsage):
		return openError(err)
	case err != nil:
		return err
	case created:
		fmt.Fprintf(e.Stdout, "created cluster %x; the other nodes join it now\nadmin.pem in the data directory of the node at %s is the administrator's credential\n", cluster, address)
	default:
		fmt.Fprintf(e.Stdout, "cluster %x exists already; nothing was changed\n", cluster)
	}
	return nil
}
