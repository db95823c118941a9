package httpapi_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/raft"
)

// A node finds the HTTP server of another member, and trusts only the certificate of this member.
func TestMember(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	other, err := db.Open(t.Context(), db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Join: []string{s.node.Address()},
		Token: "@" + filepath.Join(s.data, "join-token"), Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closed(t, other.Close) })
	id := uint64(other.ID())
	if found, _ := s.api.Member(t.Context(), id); found != nil {
		t.Errorf("a member without HTTP has the address %v", found)
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "other") })
	other.SetHTTPAddress("https://" + listen(t, handler, httpapi.ServerConfig{Certificate: other.Certificate}))
	var found *url.URL
	var transport http.RoundTripper
	eventually(t, patience, func() error {
		if found, transport = s.api.Member(t.Context(), id); found == nil {
			return errors.New("the other node is not found")
		}
		return nil
	})
	answer, err := (&http.Client{Transport: transport}).Get(found.String())
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if body, err := io.ReadAll(answer.Body); string(body) != "other" || err != nil {
		t.Errorf("the other node answers %q, %v", body, err)
	}
	stranger := httptest.NewUnstartedServer(handler)
	stranger.TLS = &tls.Config{MinVersion: tls.VersionTLS13}
	stranger.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	stranger.StartTLS()
	defer stranger.Close()
	for what, request := range map[string]struct {
		addressed raft.ID
		url, want string
	}{
		"a server without a certificate of the cluster": {other.ID(), stranger.URL, "not trusted"},
		"another member": {s.node.ID(), found.String(), fmt.Sprintf("node %d answers at the address of node %d", id, s.node.ID())},
	} {
		client := &http.Client{Transport: s.api.MemberTransport(request.addressed)}
		if _, err := client.Get(request.url); err == nil || !strings.Contains(err.Error(), request.want) {
			t.Errorf("%s answers: %v", what, err)
		}
	}
}
