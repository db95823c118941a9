package hrana_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

var (
	tokenField    = regexp.MustCompile(`"baton":"([^".]+)"`)
	stateField    = regexp.MustCompile(`"baton":"(state[^"]+)"`)
	durationField = regexp.MustCompile(`"query_duration_ms":[0-9.]+`)
	elements      = regexp.MustCompile(`([\[}][,]?)({"type":"(ok|error)","(response|error)")`)
	indexField    = regexp.MustCompile(`,"replication_index":"[0-9]+"`)
	indexLine     = regexp.MustCompile(`"replication_index":[0-9]+`)
	costFields    = regexp.MustCompile(`,"rows_read":[0-9]+,"rows_written":[0-9]+,"query_duration_ms":T`)
)

// TestTranscripts proves the responses to the requests in testdata. Each file has its own database. The stream
// token bN is the Nth one of an open stream, and sN the Nth one that contains the state of a session.
func TestTranscripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := start(t, 1)
		var tokens, states []string
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			body := d.Input
			for i := len(tokens); i > 0; i-- {
				body = strings.ReplaceAll(body, fmt.Sprintf(`"b%d"`, i), `"`+tokens[i-1]+`"`)
			}
			for i, state := range states {
				body = strings.ReplaceAll(body, fmt.Sprintf(`"baton":"s%d"`, i+1), `"baton":"`+state+`"`)
			}
			var headers []string
			for _, arg := range d.CmdArgs[1:] {
				headers = append(headers, arg.Key, arg.Vals[0])
			}
			a := s.post(t, 1, d.CmdArgs[0].Key, body, headers...)
			received := durationField.ReplaceAllString(a.body, `"query_duration_ms":T`)
			if state := stateField.FindStringSubmatch(received); state != nil {
				states = append(states, state[1])
			}
			received = stateField.ReplaceAllString(received, `"baton":"state.S"`)
			received = indexLine.ReplaceAllString(indexField.ReplaceAllString(received, ""), `"replication_index":N`)
			received = costFields.ReplaceAllString(received, "")
			if token := tokenField.FindStringSubmatch(received); token != nil {
				tokens = append(tokens, token[1])
				received = strings.ReplaceAll(received, token[1], fmt.Sprintf("b%d", len(tokens)))
			}
			received = elements.ReplaceAllString(received, "$1\n$2")
			return fmt.Sprintf("%d %s\n", a.status, received)
		})
	})
}
