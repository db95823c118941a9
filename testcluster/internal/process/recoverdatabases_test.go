package process

import (
	"strings"
	"testing"
)

// TestRecoverDatabases kills all nodes while three databases are written, and recovers the cluster from two directories. Each
// database has all acknowledged writes, also on a node that joins afterwards.
func TestRecoverDatabases(t *testing.T) {
	t.Parallel()
	o, nodes := operator{t}, Trio(t)
	loads := make(map[string]*writers)
	for _, name := range []string{"a", "b", "default"} {
		if name != "default" {
			o.at(nodes[0], "database", "create", name)
		}
		config := configFor(nodes...)
		config.Database = name
		loads[name] = startWritersAt(t, 2, config)
	}
	for _, w := range loads {
		w.awaitAcks(100)
	}
	for _, w := range loads {
		close(w.stop) // the last writes are still running
	}
	KillAll(nodes)
	o.run(0, []string{"inspect", nodes[1].Data}, "\na ", "\nb ", "No database is damaged")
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
	for _, w := range loads {
		w.group.Wait()
	}
	Settle(t, survivor, fresh)
	for name, w := range loads {
		for _, p := range []*Process{survivor, fresh} {
			config := p.Config()
			config.Database = name
			w.checkAt(name+" on "+p.Name, config)
		}
	}
	o.at(survivor, "verify")
}
