package driver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/transport/identity"
)

// Some libraries that wrap a driver call Driver.Open for each connection of a pool. Each connection must read what the
// others have written, so those of one data source share a Connector.

// indexRetention is how long the log index of a data source outlasts its last connection. A pool may close all its
// connections between a write and a read. A node that lags for longer is not ready, and sessions leave it.
const indexRetention = 10 * time.Second

// sources contains the data sources of Driver.Open.
var sources = sourceTable{all: make(map[sourceKey]*source)}

type sourceTable struct {
	mu  sync.Mutex // guards all, and the fields of its sources except dial
	all map[sourceKey]*source
}

// sourceKey includes the cluster, because the credential file of a name may be replaced by that of another cluster.
type sourceKey struct {
	name    string
	cluster identity.Cluster
}

type source struct {
	// connector is closed while conns is zero.
	connector *Connector
	conns     int
	// dial connects with the newest credential, whose file has the content pem.
	dial atomic.Pointer[dialer]
	pem  []byte
	// index and epoch are those of the last closed Connector. The next one inherits them until expiry.
	index  uint64
	epoch  identity.Epoch
	expiry time.Time
}

// acquire returns the source of a name for one more connection. The caller passes it to release.
func (t *sourceTable) acquire(name string) (*source, error) {
	config, err := ParseDSN(name)
	if err != nil {
		return nil, err
	}
	if config, err = config.complete(); err == nil {
		config.Cred, err = config.credential()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	key := sourceKey{name, config.Cred.Cluster}
	var pem []byte
	if config.Token == "" {
		pem = config.Cred.PEM()
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(t.all, func(_ sourceKey, s *source) bool { return s.conns == 0 && now.After(s.expiry) })
	s := t.all[key]
	if s == nil {
		s = new(source)
		t.all[key] = s
	}
	if s.conns == 0 || !bytes.Equal(pem, s.pem) {
		s.dial.Store(new(dialWith(config.Cred, config)))
		s.pem = pem
	}
	if s.conns++; s.conns == 1 {
		s.connector = newConnector(config, func(ctx context.Context, address string) (Stream, error) {
			return (*s.dial.Load())(ctx, address)
		})
		s.connector.secret, s.connector.epoch = config.Cred.Secret(), s.epoch
		if inherited := &s.connector.inherited; s.index != 0 {
			inherited.Store(s.index)
			time.AfterFunc(s.expiry.Sub(now), func() { inherited.Store(0) })
		}
	}
	return s, nil
}

// release closes the Connector of a source together with its last connection.
func (t *sourceTable) release(s *source) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.conns--; s.conns > 0 {
		return nil
	}
	err := s.connector.Close()
	// An inherited index must expire, because the program may have opened its pool again after the cluster has lost it.
	if index := s.connector.index.Load(); index >= s.connector.inherited.Load() {
		s.index, s.epoch, s.expiry = index, s.connector.epoch, time.Now().Add(indexRetention)
	}
	return err
}

// sourceConn is a connection of Driver.Open.
type sourceConn struct {
	*Conn
	release func() error
}

// Close closes the Conn, and its Connector if that has no other one.
func (c *sourceConn) Close() error { return errors.Join(c.Conn.Close(), c.release()) }
