//go:build figures

package figures

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// pauseCase is a fault of the node to which a client is connected.
type pauseCase struct {
	name  string
	fault process.HostFault
	leads bool
	bytes int // of the write
	// holdsLock gives the client an open transaction. The write is then that of another client, at the leader.
	holdsLock bool
	// hangs is set for a fault of the disk. isCold makes the write a transaction that reads uncached pages.
	hangs, isCold bool
}

// TestFigurePauses measures the duration of a write that a client sends just after its node has failed.
// RSQLD_FAULT selects faults by a part of their names.
func TestFigurePauses(t *testing.T) {
	process.OnLAN(t, func(l *process.LAN) {
		l.Nodes[0].Exec("create table t(v)")
		l.Nodes[0].Exec("create table cold as select zeroblob(3000) from generate_series(1, 100)")
		for _, c := range []pauseCase{
			{name: "leader_killed", fault: (*process.LAN).Kill, leads: true},
			{name: "leader_powered_off", fault: (*process.LAN).PowerOff, leads: true},
			{name: "leader_frozen", fault: (*process.LAN).Freeze, leads: true},
			{name: "leader_frozen_100KB", fault: (*process.LAN).Freeze, leads: true, bytes: 100_000},
			{name: "leader_isolated", fault: (*process.LAN).Isolate, leads: true},
			{name: "leader_mute", fault: (*process.LAN).Mute, leads: true},
			{name: "leader_deaf", fault: (*process.LAN).Deafen, leads: true},
			{name: "follower_frozen", fault: (*process.LAN).Freeze},
			{name: "follower_frozen_with_lock", fault: (*process.LAN).Freeze, holdsLock: true},
			{name: "leader_disk_hangs_in_read", fault: (*process.LAN).HangReads, leads: true, hangs: true, isCold: true},
			{name: "leader_disk_hangs", fault: (*process.LAN).HangDisk, leads: true, hangs: true},
			{name: "follower_disk_hangs", fault: (*process.LAN).HangDisk, hangs: true},
		} {
			if !strings.Contains(c.name, os.Getenv("RSQLD_FAULT")) {
				continue
			}
			var times []time.Duration
			for range fromEnvironment(t, "RSQLD_RUNS", 9) {
				times = append(times, c.measure(t, l).Round(time.Millisecond))
			}
			slices.Sort(times)
			fmt.Printf("figure=pause fault=%s runs=%d median=%v max=%v\n",
				c.name, len(times), process.Quantile(times, 0.5), slices.Max(times))
		}
	})
}

func (c pauseCase) measure(t *testing.T, l *process.LAN) time.Duration {
	write := func(exec func(string, ...any) (sql.Result, error)) {
		_, err := exec("insert into t values(?)", make([]byte, c.bytes))
		harness.Must(t, err)
	}
	open := func(config driver.Config) *sql.DB {
		connector, err := driver.NewConnector(config)
		harness.Must(t, err)
		return sql.OpenDB(connector)
	}
	if c.hangs { // a voter that remembers its last hang would make this one look like that of a shared disk
		for _, p := range l.Nodes {
			p.Kill()
			p.Launch()
		}
	}
	victim := l.Victim(c.leads)
	writer := open(l.Config(l.Victim(c.leads || c.holdsLock)))
	defer writer.Close()
	// The links recover from the last fault, and this one begins anywhere between two heartbeats.
	<-time.After(500*time.Millisecond + rand.N(300*time.Millisecond))
	write(writer.Exec)
	if c.holdsLock {
		holder := open(victim.Config())
		defer holder.Close()
		tx, err := holder.Begin()
		harness.Must(t, err)
		defer tx.Rollback()
		write(tx.Exec)
	}
	defer c.fault(l, victim)()
	begun := time.Now()
	if c.isCold {
		harness.Must(t, driver.RunTx(t.Context(), writer, nil, func(tx *sql.Tx) error {
			_, err := tx.Exec("insert into t select count(*) from cold")
			return err
		}))
	} else {
		write(writer.Exec)
	}
	return time.Since(begun)
}
