// Command embedded is an application with a node, for TestUpgradeSQLite. It has the flags with which tests start rsqld.
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
)

var config = db.Config{Logger: slog.Default(), ElectionTimeout: 2 * time.Second}

func main() {
	flag.StringVar(&config.Data, "data", "", "")
	flag.StringVar(&config.Listen, "listen", "", "")
	flag.StringVar(&config.Token, "token", "", "")
	flag.String("http", "", "")
	join, store := flag.String("join", "", ""), flag.String("archive", "", "")
	flag.Parse()
	config.Join, config.Archive = strings.Fields(*join), archive.Directory(strings.TrimPrefix(*store, "file://"))
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	node, err := db.Open(ctx, config)
	if err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()
	if err := node.Close(context.Background()); err != nil {
		log.Fatal(err)
	}
}
