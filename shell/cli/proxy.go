package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
)

const defaultProxyListen = "127.0.0.1:4000"

func proxyCommand() command {
	return command{
		name: "proxy", args: addressUsage, most: 1,
		summary: "provide failover for the libSQL and rqlite clients on this machine",
		define: func(flags *pflag.FlagSet) action {
			var o httpapi.ProxyOptions
			address := flags.String("addr", db.DefaultListen,
				"connect to the nodes at `HOST[:PORT],...`, or to a DSN without a credential")
			listen := flags.String("listen", defaultProxyListen, "listen for the application at the loopback address `HOST:PORT`")
			flags.DurationVar(&o.Wait, "wait", 0,
				"`DURATION` that a statement waits for the cluster or for other writers (default 10s)")
			flags.Var((*byteSize)(&o.Memory), "memory",
				"let the proxy use `SIZE` of memory, such as 256MiB (default a quarter of the machine or container)")
			flags.StringVar(&o.Fingerprint, "fingerprint", "",
				"identify the cluster by any user's `TOKEN`, or by its fingerprint; needed if clients send only the secret part of their token")
			flags.BoolVar(&o.RequireDatabase, "http-require-database", false,
				"refuse requests that select no database, instead of using the database default")
			format := choose(flags, "log-format", "text", "format of log messages", []string{"text", "json"})
			withoutVariables(flags, "listen", "wait") // the image sets RSQLD_LISTEN for a node
			return func(ctx context.Context, e *Environment, args []string) error {
				if len(args) > 0 {
					if onCommandLine(flags, "addr") {
						return usageError("the command line has two addresses: give one of them")
					}
					*address = args[0]
				}
				if o.Wait == 0 && onCommandLine(flags, "wait") {
					return usageError("--wait is zero: give a duration like 100ms, or omit it for 10s")
				}
				o.Logger = newLogger(e.Stderr, "info", *format)
				return e.proxy(ctx, *address, *listen, o)
			}
		},
	}
}

// proxy runs a proxy until it receives a signal.
func (e *Environment) proxy(ctx context.Context, address, listen string, o httpapi.ProxyOptions) error {
	if host, _, err := net.SplitHostPort(listen); err != nil || !isLoopback(host) {
		return usageError("--listen %q is no loopback address like %s: run a proxy on each machine with an application",
			listen, defaultProxyListen)
	}
	cluster, err := driver.ParseDSN(address)
	if err != nil {
		return usageError("%w", err)
	}
	o.NoReplay = hasParameter(address, "repeat_transactions") && !cluster.RepeatTransactions
	api, err := httpapi.NewProxy(cluster, o)
	if err != nil {
		return usageError("%w", err)
	}
	attached, stopHangups := e.untilSignal(ctx, errHungUp, syscall.SIGHUP)
	defer stopHangups() // not earlier, because a terminal that closes can send it twice
	running, stop := e.untilSignal(attached, nil, os.Interrupt, syscall.SIGTERM)
	defer stop()
	socket, err := e.listen("tcp", listen)
	if err != nil {
		return errors.Join(fmt.Errorf("%w; choose another address with --listen", err), api.Close())
	}
	limitMemory(o.Memory)
	tuneCollector()
	server, err := httpapi.Serve(socket, api, httpapi.ServerConfig{Logger: o.Logger})
	if err != nil {
		return errors.Join(err, api.Close())
	}
	o.Logger.Info("the proxy serves clients", "url", "http://"+socket.Addr().String(), "nodes", cluster.Addresses)
	<-running.Done()
	stop() // a second signal ends the process immediately
	o.Logger.Info("stopping")
	err = closeHTTP(ctx, api, server)
	if err == nil && errors.Is(context.Cause(running), errHungUp) {
		return errHungUp
	}
	return err
}

// hasParameter reports whether a DSN sets a key.
func hasParameter(dsn, key string) bool {
	_, query, _ := strings.Cut(dsn, "?")
	values, err := url.ParseQuery(query)
	return err == nil && values.Has(key)
}
