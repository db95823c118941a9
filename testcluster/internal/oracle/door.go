package oracle

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// door is a client of the cluster.
type door interface {
	// send executes a request. The error of a statement is a part of the answer.
	send(ctx context.Context, r request) (answer, error)
	// inTransaction reports whether the client has to end a transaction.
	inTransaction() bool
	// close rolls back an open transaction.
	close(ctx context.Context) error
}

// route is a kind of door.
type route string

const (
	viaDriver  route = "driver"
	viaLibSQL  route = "/v3/pipeline"
	viaRequest route = "/db/request"
	viaExecute route = "/db/execute"
)

func (r route) isRqlite() bool { return r == viaRequest || r == viaExecute }

// hasTransactions reports whether a transaction can consist of several requests.
func (r route) hasTransactions() bool { return !r.isRqlite() }

// groupings returns the kinds of requests that the route can express. The last one suits reads.
func (r route) groupings() []grouping {
	switch r {
	case viaDriver:
		return []grouping{atomic, untilError}
	case viaLibSQL:
		return []grouping{atomic, separate, untilError}
	}
	return []grouping{atomic, separate}
}

// open returns a door to a node.
func (db *database) open(ctx context.Context, r route, node int) (door, error) {
	switch r {
	case viaDriver:
		conn, err := db.connectors[node].Open(ctx)
		return driverDoor{conn}, err
	case viaLibSQL:
		return &libsqlDoor{post: db.poster(node)}, nil
	}
	return rqliteDoor{post: db.poster(node), path: string(r)}, nil
}

// must sends a request that cannot fail.
func must(ctx context.Context, d door, r request) (answer, error) {
	a, err := d.send(ctx, r)
	if err == nil && a.failure() != nil {
		err = fmt.Errorf("%v %s", r, a.failure().message)
	}
	return a, err
}

// object is an object of JSON.
type object = map[string]any

// poster sends a value as JSON to a path, and decodes the response into another one. A *[]byte receives it unchanged. A status
// other than 200 is a *statusError.
type poster func(ctx context.Context, path string, body, response any) error

// errNoAnswer means that an HTTP request has no response.
var errNoAnswer = errors.New("no answer")

// statusError is the refusal of a whole HTTP request.
type statusError struct {
	status int
	body   string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %s", e.status, e.body) }

// poster returns a poster for a node. It remains valid if the node restarts.
func (db *database) poster(node int) poster {
	return func(ctx context.Context, path string, body, response any) error {
		server := db.entrances[node].server
		return post(ctx, server.Client(), server.URL+path, bearer(db.token), body, response)
	}
}

func bearer(token string) http.Header { return http.Header{"Authorization": {"Bearer " + token}} }

func post(ctx context.Context, client *http.Client, url string, header http.Header, body, response any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(text))
	if err != nil {
		return err
	}
	r.Header = header
	r.Header.Set("Content-Type", "application/json")
	received, err := client.Do(r)
	if err != nil {
		return fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	defer received.Body.Close()
	if text, err = io.ReadAll(received.Body); err != nil {
		return err
	}
	if received.StatusCode != http.StatusOK {
		return &statusError{received.StatusCode, string(text)}
	}
	if raw, is := response.(*[]byte); is {
		*raw = text
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(response)
}
