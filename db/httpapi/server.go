package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Limits of a Server. They are not configurable.
const (
	// MaxHeaderBytes is the maximum size of the header of a request. The URL of /db/query may have 1 MiB.
	MaxHeaderBytes = 16 << 10
	// headerTime is the maximum duration of the TLS handshake, and that of the header of a request.
	headerTime = 5 * time.Second
	// keepAliveTime is how long an idle connection stays open.
	keepAliveTime = 2 * time.Minute
)

// ServerConfig contains the parameters of a Server.
type ServerConfig struct {
	// CertificateFile and KeyFile contain the certificate for HTTPS in PEM format. They are read again when they change.
	CertificateFile, KeyFile string
	// Certificate returns the node's certificate. Other members always receive it, and clients if there are no files.
	// A proxy has none.
	Certificate func() *tls.Certificate
	// Host is the name in the self-signed certificate for clients that cannot use the node's, such as browsers.
	Host string
	// Insecure permits HTTP without TLS on addresses that other machines can reach.
	Insecure bool
	// Logger receives errors of connections. By default they are discarded.
	Logger *slog.Logger
}

// Server serves HTTP and HTTPS on one socket. Without TLS it serves only clients on the same machine, unless
// ServerConfig.Insecure is set.
type Server struct {
	http     [2]*http.Server // for HTTP/1 and HTTP/2
	listener *listener
	files    *certificateFiles // or nil
	served   chan error        // receives the results of http.Serve
}

// Serve starts a Server on a TCP socket, which it closes. If it returns an error, the socket is closed too.
func Serve(socket net.Listener, handler http.Handler, config ServerConfig) (*Server, error) {
	log := config.Logger
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	files, err := loadFiles(config.CertificateFile, config.KeyFile, log)
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	if !config.Insecure {
		handler = requireTLS(handler)
	}
	s := &Server{files: files, served: make(chan error, 2)}
	forBrowsers := sync.OnceValues(func() (*tls.Certificate, error) {
		return browserCertificate(cmp.Or(config.Host, "localhost"))
	})
	s.listener = listen(socket, &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"},
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			switch {
			case files != nil && hello.ServerName != memberName:
				return files.current(), nil
			case config.Certificate != nil && slices.Contains(hello.SignatureSchemes, tls.Ed25519):
				return config.Certificate(), nil
			}
			return forBrowsers()
		},
	}, log)
	closing, begin := context.WithCancel(context.Background())
	base := context.WithValue(context.WithValue(context.Background(), filesKey{}, files), closingKey{}, closing)
	for i := range s.http {
		s.http[i] = &http.Server{
			Handler: limitHeader(handler), MaxHeaderBytes: maxQueryBytes,
			ReadHeaderTimeout: headerTime, IdleTimeout: keepAliveTime,
			ErrorLog:    slog.NewLogLogger(log.Handler(), slog.LevelDebug),
			BaseContext: func(net.Listener) context.Context { return base },
		}
	}
	http1, http2 := s.http[0], s.http[1]
	http1.RegisterOnShutdown(begin)
	http1.ConnState = meterHeaders
	configureHTTP2(http2)
	go func() { s.served <- http1.Serve(s.listener.http1) }()
	go func() { s.served <- http2.Serve(s.listener.http2) }()
	return s, nil
}

// requireTLS refuses requests without TLS that did not arrive on a loopback address.
func requireTLS(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		if r.TLS == nil && (local == nil || !local.IP.IsLoopback()) {
			writeError(w, refuse(http.StatusBadRequest, "HTTPS_REQUIRED", "this address requires HTTPS: use https://, or start the node with --http-insecure"))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Close stops the Server. Requests in progress may end until ctx ends.
func (s *Server) Close(ctx context.Context) error {
	err := s.listener.close()
	stopped := make(chan error)
	for _, server := range s.http {
		go func() {
			err := server.Shutdown(ctx)
			if err != nil { // ctx has ended
				err = server.Close()
			}
			stopped <- err
		}()
	}
	for range s.http {
		err = errors.Join(err, <-stopped)
		if served := <-s.served; !errors.Is(served, http.ErrServerClosed) {
			err = errors.Join(err, fmt.Errorf("serving HTTP: %w", served))
		}
	}
	return err
}
