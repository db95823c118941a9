// Package notes is a small web service that stores notes in a database. Two programs run it: example client connects to
// a cluster, and example embedded runs a node of the cluster in its own process. They differ only in how they open the
// database.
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
	maxNote         = 64 << 10 // bytes
	requestTimeout  = 5 * time.Second
	shutdownTimeout = 10 * time.Second
)

type service struct{ db *sql.DB }

// NewHandler creates the table if it does not exist, and returns the service:
//
//	POST /notes  stores the body as a note
//	GET /notes   returns the newest 100 notes
func NewHandler(ctx context.Context, db *sql.DB) (http.Handler, error) {
	if _, err := db.ExecContext(ctx, `CREATE TABLE IF NOT EXISTS note(id INTEGER PRIMARY KEY, text TEXT NOT NULL)`); err != nil {
		return nil, fmt.Errorf("creating the table: %w", err)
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
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxNote))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	result, err := s.db.ExecContext(ctx, `INSERT INTO note(text) VALUES(?)`, string(text))
	if err != nil {
		fail(w, err)
		return
	}
	id, err := result.LastInsertId()
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusCreated, note{id, string(text)})
}

func (s *service) list(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	notes, err := s.newest(ctx)
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusOK, notes)
}

func (s *service) newest(ctx context.Context) ([]note, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT id, text FROM note ORDER BY id DESC LIMIT 100`)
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
		http.Error(w, "the note may have been stored, or may still be", http.StatusGatewayTimeout)
	case errors.Is(err, driver.ErrNoQuorum), errors.Is(err, driver.ErrUnreachable), errors.Is(err, driver.ErrBusy):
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
