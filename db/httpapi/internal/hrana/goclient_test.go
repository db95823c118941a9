package hrana_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
)

// libsql-client-go closes the stream of a lone pragma in a request of its own. Other clients keep such a stream.
func TestLonePragmaOfGoClient(t *testing.T) {
	t.Parallel()
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.alone(t, 1, blog)
		send := func(client, stream, kind, sql string) answer {
			text := fmt.Sprintf(`"stmt":{"sql":%q}`, sql)
			if kind == "sequence" {
				text = fmt.Sprintf(`"sql":%q`, sql)
			}
			body := fmt.Sprintf(`{"baton":%q,"requests":[{"type":%q,%s}]}`, stream, kind, text)
			return s.post(t, 1, "/v2/pipeline", body, "x-libsql-client-version", client)
		}
		const goClient, succeeded = "libsql-remote-go-unknown", `"results":[{"type":"ok"`
		send(goClient, "", "execute", keysOff).expect(t, http.StatusBadRequest, "nothing was executed")
		send(goClient, "", "execute", keysOn).expect(t, http.StatusOK, succeeded)
		send(goClient, "", "sequence", keysOff+"delete from user").expect(t, http.StatusOK, succeeded)
		s.expectState(t, []string{blog, keysOff + "delete from user"})

		var kept struct{ Baton string }
		if err := json.Unmarshal([]byte(send("other", "", "execute", keysOff).body), &kept); err != nil {
			t.Fatal(err)
		}
		send("other", kept.Baton, "execute", "pragma foreign_keys").expect(t, http.StatusOK, `"value":"0"`)
	})
}
