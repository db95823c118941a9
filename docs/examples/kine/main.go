// Command kine serves the API of etcd with the unmodified SQLite backend of kine. Its code does not mention rsqld: go.mod
// replaces the driver, and RSQLD_FILES names the database of state.db.
package main

import (
	"context"
	"flag"
	"log"
	"net"
	"sync"
	"time"

	"github.com/k3s-io/kine/pkg/drivers"
	"github.com/k3s-io/kine/pkg/drivers/sqlite"
	"github.com/k3s-io/kine/pkg/server"
	"google.golang.org/grpc"
)

func main() {
	listen := flag.String("listen-address", "127.0.0.1:2379", "address for clients of etcd")
	// These values are the defaults of kine's own program.
	config := &drivers.Config{
		DataSourceName:   "state.db?" + sqlite.DefaultParams,
		CompactTimeout:   5 * time.Second,
		CompactMinRetain: 1000,
		CompactBatchSize: 1000,
		PollInterval:     time.Second,
		PollBatchSize:    500,
	}
	config.ConnectionPoolConfig.MaxIdle = 20
	flag.DurationVar(&config.CompactInterval, "compact-interval", 0, "time between compactions; with 0, the clients compact")
	flag.Parse()
	log.Fatal(serve(context.Background(), *listen, config))
}

func serve(ctx context.Context, address string, config *drivers.Config) error {
	_, backend, err := sqlite.New(ctx, new(sync.WaitGroup), config)
	if err != nil {
		return err
	}
	if err := backend.Start(ctx); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	rpc := grpc.NewServer()
	server.New(backend, "http", 5*time.Second, "3.6.11").Register(rpc)
	return rpc.Serve(listener)
}
