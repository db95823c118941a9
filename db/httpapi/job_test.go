package httpapi_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// A client of either protocol that asks for it receives the progress of a long job.
func TestProgressOfJob(t *testing.T) {
	const endless = "create table t as with recursive c(i) as (select 1 union all select i+1 from c) select count(*) from c"
	for path, body := range map[string]string{
		"/db/execute":  `["` + endless + `"]`,
		"/v2/pipeline": `{"requests":[{"type":"execute","stmt":{"sql":"` + endless + `"}}]}`,
	} {
		t.Run(path, func(t *testing.T) {
			s := serve(t, db.Config{Settings: map[string]string{"sql.max_steps": "1000000000000"}}, httpapi.Options{})
			enough := errors.New("the job has reported its progress")
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			trace := &httptrace.ClientTrace{Got1xxResponse: func(_ int, header textproto.MIMEHeader) error {
				if strings.HasPrefix(header.Get("X-Rsqld-Progress"), "executing on all nodes; done=") {
					cancel(enough)
				}
				return nil
			}}
			r, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodPost, s.url+path, strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			headers("Authorization", "Bearer "+s.control("user", "add", "shop"), "Content-Type", "application/json", "X-Rsqld-Progress", "1")(r)
			if response, err := http.DefaultClient.Do(r); !errors.Is(err, enough) {
				t.Errorf("%v, %v", response, err)
			}
		})
	}
}
