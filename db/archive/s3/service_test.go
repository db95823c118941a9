package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// TestMain removes the configuration of the machine. Without a mock, requests go to a port of loopback, and the role of the machine
// is turned off.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			os.Unsetenv(name)
		}
	}
	for name, value := range map[string]string{
		"ENDPOINT_URL": "http://127.0.0.1:1", "ACCESS_KEY_ID": "dummy", "SECRET_ACCESS_KEY": "dummy", "CONFIG_FILE": os.DevNull,
		"SHARED_CREDENTIALS_FILE": os.DevNull, "EC2_METADATA_DISABLED": "true", "EC2_METADATA_SERVICE_ENDPOINT": "http://127.0.0.1:1",
	} {
		os.Setenv("AWS_"+name, value)
	}
	m.Run()
}

// service is a mock of S3 with the bucket "bucket". Its listings have two objects per page.
type service struct {
	*testing.T
	server *httptest.Server
	// rule may answer a request itself.
	rule func(http.ResponseWriter, *http.Request) (answered bool)

	mu       sync.Mutex
	objects  map[string]string
	requests []*http.Request
}

func newService(t *testing.T, rule func(http.ResponseWriter, *http.Request) bool) *service {
	s := &service{T: t, rule: rule, objects: make(map[string]string)}
	s.server = httptest.NewTLSServer(s)
	t.Cleanup(s.server.Close)
	setenv(t, "ENDPOINT_URL="+s.server.URL, "REGION=r")
	return s
}

// setenv sets variables NAME=VALUE with the prefix AWS_.
func setenv(t *testing.T, variables ...string) {
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv("AWS_"+name, value)
	}
}

// open returns a bucket whose connections all lead to the mock, whichever host a request names.
func (s *service) open(o Options) *bucket {
	s.Helper()
	transport := s.server.Client().Transport.(*http.Transport).Clone()
	transport.Proxy, transport.TLSClientConfig.ServerName = nil, "127.0.0.1"
	transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, s.server.Listener.Addr().String())
	}
	s.Cleanup(transport.CloseIdleConnections)
	store, err := open("bucket", "p", o, transport)
	if err != nil {
		s.Fatal(err)
	}
	return store.(*bucket)
}

// seen returns the requests since its last call.
func (s *service) seen() (requests []*http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	requests, s.requests = s.requests, nil
	return requests
}

func refuse(w http.ResponseWriter, status int, code string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
	return true
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body)) // for the rule
	s.mu.Lock()
	s.requests = append(s.requests, r)
	s.mu.Unlock()
	w.Header().Set("Last-Modified", "Tue, 01 Dec 2026 00:00:00 GMT")
	if err != nil || s.rule != nil && s.rule(w, r) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key, sum := strings.TrimPrefix(r.URL.Path, "/bucket/"), md5.Sum(body)
	content, exists := s.objects[key]
	switch {
	case r.URL.Query().Has("list-type"):
		s.list(w, r)
	case r.Method == http.MethodPut && r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]): // as with Object Lock
		refuse(w, http.StatusBadRequest, "InvalidRequest")
	case r.Method == http.MethodPut && exists && r.Header.Get("If-None-Match") == "*":
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
	case r.Method == http.MethodPut:
		s.objects[key] = string(body)
	case !exists:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		io.WriteString(w, content)
	}
}

func (s *service) list(w io.Writer, r *http.Request) {
	query := r.URL.Query()
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(key string) bool {
		return !strings.HasPrefix(key, query.Get("prefix")) || key <= max(query.Get("start-after"), query.Get("continuation-token"))
	})
	fmt.Fprint(w, "<ListBucketResult>")
	if len(keys) > 2 {
		keys = keys[:2]
		fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", keys[1])
	}
	for _, key := range keys {
		fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", key, len(s.objects[key]))
	}
	fmt.Fprint(w, "</ListBucketResult>")
}
