// Package notes is a small web service that stores notes in a database. Two programs run it: example client connects to
// a cluster, and example embedded runs a node of the cluster in its own process. They differ only in how they open the
// database.
//
// The service follows docs/service.md, so any number of instances can start together and share its users.
package notes

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

const (
	maxNote         = 64 << 10         // bytes
	requestTimeout  = 30 * time.Second // outlasts a failover, and a wait for the write lock
	shutdownTimeout = 2 * requestTimeout
)

// migrations contains the changes of the schema in their order. New ones are appended.
var migrations = []string{
	`CREATE TABLE IF NOT EXISTS note(id INTEGER PRIMARY KEY, text TEXT NOT NULL)`,
	`ALTER TABLE note ADD COLUMN request TEXT; CREATE UNIQUE INDEX note_request ON note(request)`,
}

// migrate runs the migrations that the database lacks. It reads the version inside the transaction, so instances that
// start together take turns, and only the first one finds something to do.
func migrate(ctx context.Context, db *sql.DB) error {
	if _, err := db.ExecContext(ctx, `CREATE TABLE IF NOT EXISTS migration(version INTEGER PRIMARY KEY)`); err != nil {
		return err
	}
	return driver.RunTx(ctx, db, nil, func(tx *sql.Tx) error {
		var done int
		if err := tx.QueryRowContext(ctx, `SELECT count(*) FROM migration`).Scan(&done); err != nil {
			return err
		}
		for ; done < len(migrations); done++ {
			if _, err := tx.ExecContext(ctx, migrations[done]); err != nil {
				return err
			}
			if _, err := tx.ExecContext(ctx, `INSERT INTO migration VALUES(?)`, done+1); err != nil {
				return err
			}
		}
		return nil
	})
}

type service struct{ db *sql.DB }

// NewHandler migrates the database, and returns the service:
//
//	POST /notes  stores the body as a note, once for each value of the optional header Idempotency-Key
//	GET /notes   returns the newest 100 notes
func NewHandler(ctx context.Context, db *sql.DB) (http.Handler, error) {
	if err := migrate(ctx, db); err != nil {
		return nil, fmt.Errorf("migrating the database: %w", err)
	}
	s := &service{db}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /notes", s.add)
	mux.HandleFunc("GET /notes", s.list)
	return mux, nil
}

type note struct {
	ID   int64  `json:"id"`
	Text string `json:"text"`
}

func (s *service) add(w http.ResponseWriter, r *http.Request) {
	// The body is read before the transaction, so that a slow client delays no other writer.
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxNote))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	stored, err := s.store(ctx, r.Header.Get("Idempotency-Key"), string(text))
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusCreated, stored)
}

// store adds a note, or returns the note that an earlier request with this key has added. An empty key matches none.
func (s *service) store(ctx context.Context, key, text string) (n note, err error) {
	err = driver.RunTx(ctx, s.db, nil, func(tx *sql.Tx) error {
		err := tx.QueryRowContext(ctx, `SELECT id, text FROM note WHERE request = ?`, key).Scan(&n.ID, &n.Text)
		if !errors.Is(err, sql.ErrNoRows) {
			return err
		}
		const insert = `INSERT INTO note(request, text) VALUES(nullif(?, ''), ?) RETURNING id, text`
		return tx.QueryRowContext(ctx, insert, key, text).Scan(&n.ID, &n.Text)
	})
	return n, err
}

func (s *service) list(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	// A read-only transaction takes no lock. RunTx retries it if an election takes long, or its node fails.
	var notes []note
	err := driver.RunTx(ctx, s.db, &sql.TxOptions{ReadOnly: true}, func(tx *sql.Tx) (err error) {
		notes, err = newest(ctx, tx)
		return err
	})
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusOK, notes)
}

func newest(ctx context.Context, tx *sql.Tx) ([]note, error) {
	rows, err := tx.QueryContext(ctx, `SELECT id, text FROM note ORDER BY id DESC LIMIT 100`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	notes := []note{} // encoded as [], not null
	for rows.Next() {
		var n note
		if err := rows.Scan(&n.ID, &n.Text); err != nil {
			return nil, err
		}
		notes = append(notes, n)
	}
	return notes, rows.Err()
}

func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(body); err != nil {
		log.Print(err) // the client has closed the connection
	}
}

// fail returns a separate status for the two kinds of errors that a client should handle. The driver has already
// repeated each request that is safe to repeat.
func fail(w http.ResponseWriter, err error) {
	log.Print(err)
	switch {
	case errors.Is(err, driver.ErrOutcomeUnknown):
		http.Error(w, "the note may have been stored, or may still be: retry only with the same Idempotency-Key",
			http.StatusGatewayTimeout)
	case driver.IsRetryable(err), driver.IsOutage(err):
		http.Error(w, "nothing was stored: try again later", http.StatusServiceUnavailable)
	default:
		http.Error(w, "internal error", http.StatusInternalServerError)
	}
}

// Run serves the notes of db at an address until ctx ends.
func Run(ctx context.Context, address string, db *sql.DB) error {
	handler, err := NewHandler(ctx, db)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	log.Printf("serving http://%s/notes", listener.Addr())
	return Serve(ctx, listener, handler)
}

// Serve answers requests until ctx ends, and then completes the running requests.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadTimeout: requestTimeout, WriteTimeout: 2 * requestTimeout}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	return server.Shutdown(ctx)
}
