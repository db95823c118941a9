package oracle

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/cli"
)

// ruleNode is the node of the clients. It is a follower, so that the errors of the leader have to travel.
const ruleNode = 2

// client is a kind of program for which the rule for errors must hold.
type client struct {
	name    string
	address func(*cluster) string
	// run sends requests in one session, also after an error, and returns all their results.
	run func(ctx context.Context, address, token string, requests []request) (answer, error)
	// notAtomic is the grouping of its requests that are not atomic.
	notAtomic grouping
	// forms are those that it can send, or nil for all.
	forms []form
	// omitsRows reports that it receives no rows, and alwaysAtomic that it has no exception for OR FAIL.
	omitsRows, alwaysAtomic bool
}

// oneRequest are the forms that need no session.
var oneRequest = []form{alone, together, oneByOne}

var clients = []client{
	{name: "driver", address: nativeAddress, run: runDriver, notAtomic: untilError},
	{name: "shell", address: nativeAddress, run: runShell, notAtomic: untilError},
	{name: "libsql", address: httpAddress, run: runLibSQL(false), notAtomic: untilError},
	{name: "libsql with a key", address: httpAddress, run: runLibSQL(true), notAtomic: untilError},
	{name: "libsql cursor", address: httpAddress, run: runCursor, notAtomic: untilError, forms: oneRequest},
	{name: "libsql sequence", address: httpAddress, run: runSequence, notAtomic: untilError, forms: oneRequest, omitsRows: true},
	{name: "rqlite request", address: httpAddress, run: runRqlite(viaRequest, ""), notAtomic: separate, forms: oneRequest},
	{name: "rqlite execute", address: httpAddress, run: runRqlite(viaExecute, ""), notAtomic: separate, forms: oneRequest},
	{name: "rqlite queue", address: httpAddress, run: runRqlite(viaExecute, "&queue"), notAtomic: separate,
		forms: []form{alone, together}, omitsRows: true, alwaysAtomic: true},
}

func nativeAddress(c *cluster) string { return c.Address(ruleNode) }

func httpAddress(c *cluster) string { return c.entrances[ruleNode].server.Listener.Addr().String() }

// sendAll sends requests through a door and closes it.
func sendAll(ctx context.Context, d door, requests []request) (all answer, err error) {
	for _, r := range requests {
		a, err := d.send(ctx, r)
		if err != nil {
			return afterHTTPError(all, err)
		}
		all = append(all, a...)
	}
	return all, d.close(ctx)
}

// afterHTTPError adds the failure of a whole HTTP request to an answer. It returns other errors.
func afterHTTPError(a answer, err error) (answer, error) {
	refused, hasStatus := errors.AsType[*statusError](err)
	switch {
	case errors.Is(err, errNoAnswer), hasStatus && refused.status == http.StatusInternalServerError:
		return append(a, result{failure: &failure{message: err.Error(), effect: unknown}}), nil
	case hasStatus:
		return append(a, result{failure: &failure{message: err.Error()}}), nil
	}
	return nil, err
}

// asScript returns a request as a text for a client that has no other way to make it atomic.
func asScript(r request) string {
	text, _ := r.text()
	if r.isAtomic() {
		return "begin; " + text + "; commit"
	}
	return text
}

func runDriver(ctx context.Context, address, token string, requests []request) (_ answer, err error) {
	connector, err := driver.NewConnector(driver.Config{Addresses: []string{address}, Token: token})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, connector.Close()) }()
	conn, err := connector.Open(ctx)
	if err != nil {
		return nil, err
	}
	return sendAll(ctx, driverDoor{conn}, requests)
}

// runShell runs `rsqld sql`. Each line that it prints is a row of one text.
func runShell(_ context.Context, address, token string, requests []request) (answer, error) {
	var stdout, stderr bytes.Buffer
	args := []string{"sql", address, "--format", "list", fmt.Sprint("--keep-going=", len(requests) > 1)}
	for _, r := range requests {
		args = append(args, "-c", asScript(r))
	}
	switch code := cli.Main(shellEnvironment(&stdout, &stderr, token, args)); code {
	case 0:
		var printed result
		for line := range strings.Lines(stdout.String()) {
			printed.rows = append(printed.rows, []any{strings.TrimSuffix(line, "\n")})
		}
		return answer{printed}, nil
	case 1:
		return answer{{failure: failureOfText(stderr.String())}}, nil
	default:
		return nil, fmt.Errorf("the shell exits with %d: %s", code, &stderr)
	}
}

// shellEnvironment returns an environment with a token, and without a terminal and input.
func shellEnvironment(stdout, stderr io.Writer, token string, args []string) cli.Environment {
	e := cli.OS()
	e.Stdin, e.Stdout, e.Stderr, e.Args = strings.NewReader(""), stdout, stderr, args
	e.StdinTerminal, e.StdoutTerminal, e.StderrTerminal = false, false, false
	e.LookupEnv = func(name string) (string, bool) {
		value, isSet := map[string]string{"RSQLD_TOKEN": token}[name]
		return value, isSet
	}
	return e
}

// runLibSQL returns a client of libSQL. With keys, it repeats a request whose answer is lost.
func runLibSQL(keys bool) func(context.Context, string, string, []request) (answer, error) {
	return func(ctx context.Context, address, token string, requests []request) (answer, error) {
		return sendAll(ctx, &libsqlDoor{post: func(ctx context.Context, path string, body, response any) error {
			header := bearer(token)
			if keys {
				header.Set("Idempotency-Key", rand.Text())
			}
			err := post(ctx, onceClient, "http://"+address+path, header, body, response)
			if keys && errors.Is(err, errNoAnswer) {
				return post(ctx, onceClient, "http://"+address+path, header, body, response)
			}
			return err
		}}, requests)
	}
}

// runCursor sends one request to the cursor of libSQL, which answers with a line for each row and each end of a statement.
func runCursor(ctx context.Context, address, token string, requests []request) (answer, error) {
	steps, _, end := new(libsqlDoor).steps(requests[0])
	var lines []byte
	if err := post(ctx, onceClient, "http://"+address+"/v3/cursor", bearer(token), object{"batch": object{"steps": steps}}, &lines); err != nil {
		return afterHTTPError(nil, err)
	}
	var received hranaResult
	for line := range bytes.Lines(lines) {
		var entry struct {
			Step  int
			Row   []hranaValue
			Error *hranaError
		}
		switch err := json.Unmarshal(line, &entry); {
		case err != nil:
			return nil, err
		case entry.Error != nil && entry.Step < end:
			return answer{{failure: entry.Error.failure()}}, nil
		case entry.Row != nil:
			received.Rows = append(received.Rows, entry.Row)
		}
	}
	all, err := received.decode()
	return answer{all}, err
}

// runSequence sends one request as a sequence of libSQL, which is a text without results.
func runSequence(ctx context.Context, address, token string, requests []request) (answer, error) {
	d := libsqlDoor{post: func(ctx context.Context, path string, body, response any) error {
		return post(ctx, onceClient, "http://"+address+path, bearer(token), body, response)
	}}
	responses, err := d.pipeline(ctx, object{"type": "sequence", "sql": asScript(requests[0])}, object{"type": "close"})
	switch {
	case err != nil:
		return afterHTTPError(nil, err)
	case responses[0].Error != nil:
		return answer{{failure: responses[0].Error.failure()}}, nil
	}
	return nil, nil
}

// runRqlite returns a client of a route of rqlite, with further parameters.
func runRqlite(r route, parameters string) func(context.Context, string, string, []request) (answer, error) {
	return func(ctx context.Context, address, token string, requests []request) (answer, error) {
		return sendAll(ctx, rqliteDoor{path: string(r), post: func(ctx context.Context, path string, body, response any) error {
			return post(ctx, onceClient, "http://"+address+path+parameters, bearer(token), body, response)
		}}, requests)
	}
}

// onceClient uses each connection once, so that package http never repeats a request by itself.
var onceClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
