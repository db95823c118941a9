package cli

import (
	"slices"
	"strings"
)

// An equivalent says what rsqld has in place of some flags or commands of rqlite and etcd.
type equivalent struct{ theirs, advice string }

var (
	startEquivalents = []equivalent{
		{"data-dir on-disk-path wal-dir", "use --data DIR"},
		{"node-id", "use --name NAME"},
		{"port addr bind host http-addr raft-addr listen-client-urls listen-peer-urls",
			"use --listen HOST:PORT, which serves peers, clients and HTTP"},
		{"http-adv-addr raft-adv-addr advertise-client-urls initial-advertise-peer-urls", "use --advertise HOST:PORT"},
		{"bootstrap-expect initial-cluster initial-cluster-token initial-cluster-state disco-mode discovery",
			"start all nodes with the same --join and --join-secret, and run rsqld init once"},
		{"peer peers", "use --join HOST:PORT,..."},
		{"join-as", "use --join-token TOKEN"},
		{"raft-non-voter non-voter replica read-replica read-only", "use --learner"},
		{"raft-election-timeout raft-timeout heartbeat-interval", "use --election-timeout DURATION"},
		{"cert-file key-file", "use --http-cert FILE and --http-key FILE"},
		{"node-cert node-key node-ca-cert peer-cert-file peer-key-file peer-auto-tls auto-tls",
			"the nodes always use TLS, and create their own certificates"},
		{"http-allow-origin cors", "use --http-origin ORIGIN"},
		{"auth", "clients always need a credential: see rsqld help user"},
		{"fk", "foreign keys are on, unless you use --set sql.foreign_keys=off"},
		{"auto-backup", "use --archive URL"},
		{"auto-restore", "use rsqld archive restore URL --data DIR"},
		{"force-new-cluster", "use rsqld recover"},
		{"config-file", "use --config FILE"},
	}
	clientEquivalents = []equivalent{
		{"endpoints host port alternatives H p", "use --addr HOST:PORT,..."},
		{"user password u", "use --token TOKEN"},
		{"cacert ca-cert cert key", "use --cred FILE or --token TOKEN"},
	}
	commandEquivalents = []equivalent{
		{"shell cli repl connect query exec", "use rsqld sql"},
		{"serve server run", "use rsqld start"},
		{"join", "use rsqld --join HOST --join-token TOKEN"},
		{"member members cluster", "use rsqld nodes, promote or remove"},
		{"endpoint", "use rsqld status or rsqld health"},
		{"snapshot", "use rsqld backup or rsqld restore"},
		{"move-leader stepdown", "use rsqld transfer"},
	}
)

// adviceFor returns the advice for a name of another program, or "".
func adviceFor(name string, list []equivalent) string {
	for _, e := range list {
		if slices.Contains(strings.Fields(e.theirs), name) {
			return e.advice
		}
	}
	return ""
}
