package process

import (
	"strings"
	"testing"
)

// TestRecoverDatabases kills all nodes while three databases are written, and recovers the cluster from two directories. Each
// database has all acknowledged writes, also on a node that joins afterwards.
func TestRecoverDatabases(t *testing.T) {
	long(t)
	t.Parallel()
	o, nodes := operator{t}, Trio(t)
	w := startWritersIn(t, 6, configFor(nodes...), CreateDatabases(t, nodes[0].Config(), 3))
	w.awaitAcks(300)
	close(w.stop) // the last writes are still running
	KillAll(nodes)
	o.run(0, []string{"inspect", nodes[1].Data}, "\ndb1 ", "\ndb2 ", "No database is damaged")
	out := o.run(0, []string{"recover", "--yes", nodes[1].Data, nodes[2].Data}, "every acknowledged write is in this one", "in all databases, up to")
	survivor := nodes[1]
	if strings.Contains(out, "most advanced: "+nodes[2].Data) {
		survivor = nodes[2]
	}
	founders.Delete(survivor) // its own directory contains the credential
	survivor.Start()
	fresh := New(t, "n4", "--join", survivor.Address, "--token", mintToken(t, survivor))
	founders.Store(fresh, survivor)
	fresh.Start()
	w.group.Wait()
	Settle(t, survivor, fresh)
	w.check(survivor, fresh)
	o.at(survivor, "verify")
}
