package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/shell/console"
)

// The times in which a stopping node completes transactions over HTTP, and then requests.
const (
	httpDrainTimeout = 2 * time.Second
	httpCloseTimeout = 3 * time.Second
)

// httpOptions are the flags of start for HTTP.
type httpOptions struct {
	address string // HOST:PORT or off; empty: the address of the node
	server  httpapi.ServerConfig
	api     httpapi.Options
}

func (o *httpOptions) flags(flags *pflag.FlagSet) {
	flags.StringVar(&o.address, "http", "", "serve HTTP at `HOST:PORT`, or turn it off with off (default: the one of --listen, over TCP)")
	flags.StringVar(&o.server.CertificateFile, "http-cert", "", "`FILE` with the certificate for HTTPS (default: the certificate of the node)")
	flags.StringVar(&o.server.KeyFile, "http-key", "", "`FILE` with the key of --http-cert")
	flags.BoolVar(&o.server.Insecure, "http-insecure", false, "allow other machines to use HTTP without TLS, which reveals tokens to the network")
	flags.StringSliceVar(&o.api.Hosts, "http-host", nil, "also accept the host names `NAME,...` in URLs")
	flags.StringSliceVar(&o.api.DatabaseDomains, "http-domain", nil, "for each of `DOMAIN,...`, the host name NAME.DOMAIN selects the database NAME")
	flags.BoolVar(&o.api.RequireDatabase, "http-require-database", false, "refuse HTTP requests that select no database, instead of using default")
	flags.StringVar(&o.api.Origin, "http-origin", "", "allow the web pages of one `ORIGIN`, like https://app.example.com, to use the HTTP API")
	flags.DurationVar(&o.api.ReadyLag, "ready-lag", httpapi.DefaultReadyLag, "/readyz fails if the data of the node are older than `DURATION`")
}

// listen opens the socket for HTTP if it has its own address. It returns nil if there is none.
func (o httpOptions) listen(e *Environment) (net.Listener, error) {
	if o.address == "" || o.address == "off" {
		return nil, nil
	}
	if _, _, err := net.SplitHostPort(o.address); err != nil {
		return nil, usageError("--http %q is neither HOST:PORT nor off", o.address)
	}
	socket, err := e.listen("tcp", o.address)
	if err != nil {
		return nil, fmt.Errorf("listening on %s (TCP): %w; choose another address with --http HOST:PORT, or use --http off", o.address, err)
	}
	return socket, nil
}

// servedNode is a node with its HTTP server.
type servedNode struct {
	node
	api    *httpapi.API // nil without HTTP
	server *httpapi.Server
	url    string
	// selfSigned is set if browsers warn about the certificate at url.
	selfSigned bool
}

// openServed opens a node and serves HTTP.
func (e *Environment) openServed(ctx context.Context, config db.Config, o httpOptions) (*servedNode, error) {
	if o.address == cmp.Or(config.Listen, db.DefaultListen) {
		o.address = "" // clients use the port too
	}
	socket, err := o.listen(e)
	if err != nil {
		return nil, err
	}
	n, err := e.open(ctx, config)
	if err != nil {
		if socket != nil {
			err = errors.Join(err, socket.Close())
		}
		return nil, err
	}
	if o.address == "" {
		socket = n.HTTPListener()
	}
	s := &servedNode{node: n}
	if socket == nil {
		return s, nil
	}
	if err := s.serve(socket, config, o); err != nil {
		return nil, errors.Join(err, n.Close(ctx))
	}
	return s, nil
}

// serve serves HTTP on a socket, which it closes if it returns an error.
func (s *servedNode) serve(socket net.Listener, config db.Config, o httpOptions) (err error) {
	o.api.Logger, o.server.Logger, o.server.Certificate, o.api.Console = config.Logger, config.Logger, s.Certificate, console.Handler()
	o.server.Host, _, _ = net.SplitHostPort(s.Address()) // the node has checked it
	if s.api, err = httpapi.New(s.node, o.api); err != nil {
		return errors.Join(usageError("%v", err), socket.Close())
	}
	if s.server, err = httpapi.Serve(socket, s.api, o.server); err != nil {
		return errors.Join(usageError("%w", err), s.api.Close())
	}
	s.AddHealthCheck(s.server.Warnings)
	url, shared := urlOf(socket.Addr().String(), s.Address(), o.server.Insecure)
	s.url, s.selfSigned = url, strings.HasPrefix(url, "https:") && o.server.CertificateFile == ""
	if shared {
		s.SetHTTPAddress(url)
	}
	return nil
}

// urlOf returns the URL of an HTTP server that listens on an address. node is the address at which other members reach the node.
// shared reports whether they can also use the URL.
func urlOf(listen, node string, insecure bool) (url string, shared bool) {
	host, port, _ := net.SplitHostPort(listen)
	advertised, _, _ := net.SplitHostPort(node)
	switch {
	case isLoopback(host):
		return "http://" + listen, isLoopback(advertised)
	case insecure:
		return "http://" + net.JoinHostPort(advertised, port), true
	}
	return "https://" + net.JoinHostPort(advertised, port), true
}

func isLoopback(host string) bool {
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// Close completes the requests in progress, and closes the server and the node.
func (s *servedNode) Close(ctx context.Context) error {
	if s.server == nil {
		return s.node.Close(ctx)
	}
	return errors.Join(closeHTTP(ctx, s.api, s.server), s.node.Close(ctx))
}

// withdraw serves until load balancers have noticed the stop, unless the node has failed.
func (s *servedNode) withdraw() {
	select {
	case <-s.Done():
	default:
		if s.server != nil {
			s.api.Withdraw(context.Background())
		}
	}
}

// closeHTTP completes the transactions and requests in progress, and closes a server.
func closeHTTP(ctx context.Context, api *httpapi.API, server *httpapi.Server) error {
	brief, cancel := context.WithTimeout(ctx, httpDrainTimeout)
	defer cancel()
	api.Drain(brief)
	bounded, cancel := context.WithTimeout(ctx, httpCloseTimeout)
	defer cancel()
	return errors.Join(server.Close(bounded), api.Close())
}
