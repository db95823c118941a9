package standin

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	rsqld "github.com/rsqld/rsqld/db/driver"
)

// waitKey is the key of an entry that raises the program's busy timeout. Unlike busy_timeout, it is no deadline.
const waitKey = "_busy_timeout"

// defaults are the keys with which a database behaves like a file. The txlock selects exclusive transactions, unless
// the setting sql.transactions is always-concurrent.
var defaults = map[string]string{
	"level": "linearizable", "txlock": "standin", "foreign_keys": "off", "repeat_transactions": "true",
}

// entry is the database that a data source name of rsqld selects for a file. Its Connector is never closed.
type entry struct {
	connector *rsqld.Connector
	waits     waits
}

// entryOf returns the entry of a data source name.
func entryOf(dsn string) (*entry, error) {
	process.mu.Lock()
	defer process.mu.Unlock()
	if known := process.entries[dsn]; known != nil {
		return known, nil
	}
	config, w, err := parseEntry(dsn)
	if err != nil {
		return nil, err
	}
	connector, err := rsqld.NewConnector(config)
	if err != nil {
		return nil, err
	}
	if process.entries == nil {
		process.entries = make(map[string]*entry)
	}
	process.entries[dsn] = &entry{connector, w}
	return process.entries[dsn], nil
}

// parseEntry parses a data source name of rsqld with the defaults.
func parseEntry(dsn string) (config rsqld.Config, w waits, err error) {
	hosts, query, _ := strings.Cut(dsn, "?")
	keys, err := url.ParseQuery(query)
	if err != nil {
		return config, w, err
	}
	if keys.Has("time_format") {
		return config, w, errors.New("the key time_format has no effect: times are stored as by the program's driver")
	}
	if keys.Has(waitKey) {
		ms, err := strconv.ParseUint(keys.Get(waitKey), 10, 31)
		if err != nil {
			return config, w, errors.New("the key " + waitKey + " needs a number of milliseconds")
		}
		w.least = time.Duration(ms) * time.Millisecond
		keys.Del(waitKey)
	}
	for key, value := range defaults {
		if !keys.Has(key) {
			keys.Set(key, value)
		}
	}
	config, err = rsqld.ParseDSN(hosts + "?" + keys.Encode())
	if slices.ContainsFunc(config.Addresses, tokens.MatchString) { // it would reach a name server
		return config, w, errors.New("a token stands in the place of a host: write rsqld://TOKEN@HOST/DATABASE")
	}
	w.usual = cmp.Or(config.BusyTimeout, rsqld.DefaultBusyTimeout)
	return config, w, err
}

// waits decides how long a connection waits for the write lock, and for the end of an outage.
type waits struct {
	// usual applies if the program has no busy timeout. least is the lower bound of the program's own.
	usual, least time.Duration
}

// of returns the waits of the connections to a name. With a shared cache, the real drivers wait for each other without
// the busy timeout, so their programs often have a very short one.
func (w waits) of(name *Name) waits {
	if name.Get("cache") == "shared" && !name.Traits.CacheRefuses {
		w.least = max(w.least, w.usual)
	}
	return w
}

// raise returns the busy timeout of a session for that of its program. In both, 0 selects the usual one.
func (w waits) raise(timeout time.Duration) time.Duration {
	if cmp.Or(timeout, w.usual) < w.least {
		return w.least
	}
	return timeout
}
