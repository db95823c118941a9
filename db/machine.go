package db

import (
	"net"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft/wal"
)

// Machine, which is for rsqld's own tests and simulators, replaces what a node takes from the operating system. A zero
// field selects the real one.
type Machine struct {
	// Clock returns the wall clock time for entries.
	Clock func() time.Time
	// Seed determines the election timeouts, the pauses between attempts to connect, and the salts of the log, which
	// must otherwise be secret.
	Seed uint64
	// CertificateLifetime is the lifetime of the node certificates that this node signs.
	CertificateLifetime time.Duration

	// DiskSpace returns the free space and the size of the node's disk in bytes.
	DiskSpace func() (free, size int64, err error)
	// LogFiles is the file system of the log.
	LogFiles wal.Files
	// SQLFault is called before each file operation of SQLite's writer and can make the operation fail. It receives
	// paths for the files of named databases, and base names for those of default.
	SQLFault sqlite.FaultFunc

	// PacketConn replaces the node's UDP socket at Config.Listen, and Listener the socket for clients, which may be nil
	// then. The node closes them, also if Open fails.
	PacketConn net.PacketConn
	Listener   net.Listener
	// DialSocket opens the socket for a join request.
	DialSocket func() (net.PacketConn, error)
}

// MachineOf returns the machine of a configuration, for rsqld's own tests to change.
func MachineOf(c *Config) *Machine { return &c.machine }

// Apply returns a configuration whose node runs on the machine.
func (m Machine) Apply(c Config) Config {
	c.machine = m
	return c
}
