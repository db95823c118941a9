// Command embedded is a web service with a cluster node in its own process, so it needs no database server.
// Several instances form a cluster, and may start in any order.
//
//	export JOIN_SECRET=$(openssl rand -hex 32) NODES=localhost:4001,localhost:4002,localhost:4003
//	go run ./docs/examples/embedded -join $NODES -instances 3 -data a -node localhost:4001 -listen localhost:8081
//	go run ./docs/examples/embedded -join $NODES -instances 3 -data b -node localhost:4002 -listen localhost:8082
//	go run ./docs/examples/embedded -join $NODES -instances 3 -data c -node localhost:4003 -listen localhost:8083
//	curl -d 'buy milk' localhost:8081/notes
//	curl localhost:8083/notes
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/docs/examples/notes"
)

// closeTimeout bounds how long the node may take to complete requests and to transfer the leadership.
const closeTimeout = 10 * time.Second

func main() {
	address := flag.String("listen", "localhost:8080", "`address` of the web service")
	data := flag.String("data", "data", "`directory` of the node")
	node := flag.String("node", "", "`address` of the node (default: port 4001 of all addresses)")
	join := flag.String("join", "", "`addresses` of the nodes, separated by commas; if empty, create a cluster")
	instances := flag.Int("instances", 0, "`number` of the instances that start together, without learners")
	token := flag.String("token", "", "join `token` or @FILE, instead of the variable JOIN_SECRET")
	learner := flag.Bool("learner", false, "join as a read replica, which does not vote")
	flag.Parse()
	config := db.Config{Data: *data, Listen: *node, Token: *token, Learner: *learner, Logger: slog.Default()}
	if *join != "" {
		config.Join = strings.Split(*join, ",")
	}
	if *join != "" && *token == "" {
		config.JoinSecret, config.Init, config.InitNodes = os.Getenv("JOIN_SECRET"), true, *instances
	}
	if err := run(*address, config); err != nil {
		log.Fatal(err)
	}
}

func run(address string, config db.Config) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	node, err := db.Open(ctx, config)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		err = errors.Join(err, node.Close(ctx))
	}()
	pool := sql.OpenDB(node.Connector())
	defer pool.Close()
	pool.SetMaxOpenConns(16)
	pool.SetMaxIdleConns(16)
	return notes.Run(ctx, address, pool)
}
