// Command client is a web service that stores notes in a cluster.
//
//	go run ./docs/examples/client -db 'rsqld://TOKEN@10.0.0.1,10.0.0.2,10.0.0.3'
//	curl -d 'buy milk' localhost:8080/notes
package main

import (
	"context"
	"database/sql"
	"flag"
	"log"
	"os"
	"os/signal"
	"syscall"

	_ "github.com/rsqld/rsqld/db/driver" // registers the driver "rsqld"
	"github.com/rsqld/rsqld/docs/examples/notes"
)

func main() {
	address := flag.String("listen", "localhost:8080", "`address` of the web service")
	name := flag.String("db", "rsqld://localhost/?cred=rsqld-data/admin.pem",
		"data source `name` of the cluster")
	flag.Parse()
	if err := run(*address, *name); err != nil {
		log.Fatal(err)
	}
}

func run(address, name string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	db, err := sql.Open("rsqld", name)
	if err != nil {
		return err
	}
	defer db.Close()
	db.SetMaxOpenConns(16)
	db.SetMaxIdleConns(16)
	return notes.Run(ctx, address, db)
}
