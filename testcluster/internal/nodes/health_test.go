package nodes_test

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	typed "github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// healthCause is a fault of a healthy cluster whose first node leads and is asked.
type healthCause struct {
	// says contains, for each check that must warn, a part of "NODE: TEXT".
	says      says
	nodes     int
	configure func(int, *db.Config)
	harm      func(c *patient)
}

type says map[string]string

var healthCauses = map[string]healthCause{
	"lost majority": {nodes: 2, harm: func(c *patient) { c.Node(2).Kill() }, says: says{
		"quorum": "no majority", "leader": "no leader", "unreachable": "n2: does not answer at ",
		"not_ready": "n1: "}},
	"cut link": {says: says{"link": "n2: has no connection with n3"},
		harm: func(c *patient) { c.Network.Cut(whole.Between(2, 3), 0) }},
	"slow join": {nodes: 1, says: says{"short_log": "n1: its log of at most 1MiB was too small for n2"},
		configure: func(_ int, config *db.Config) { config.LogMaxBytes, config.LogSegmentBytes = 1<<20, 0 },
		harm: func(c *patient) {
			outlastLog := func() {
				for range 12 {
					c.Node(1).Exec("insert into t values(length(?) || randomblob(200000))", make([]byte, 100_000))
				}
			}
			outlastLog()
			c.Network.Throttle(whole.Between(1, 2), 500_000)
			c.AddNode().Start()
			time.Sleep(2 * time.Second)
			outlastLog()
		}},
	"copied address": {says: says{"shared_address": "n3: has the same address as n2"}, harm: func(c *patient) {
		c.restartWith(3, func(config *db.Config) { config.Advertise = c.Node(2).Address() })
	}},
	"second founder": {says: says{"other_cluster": "n1: has found another cluster"}, harm: func(c *patient) {
		other := c.Node(3).Address()
		c.restartWith(1, func(config *db.Config) { config.JoinSecret, config.Join = joinSecret, []string{other} })
		c.Node(3).Stop()
		noError(c, os.RemoveAll(c.Node(3).Dir()))
		c.Node(3).Configure(func(config *db.Config) {
			config.Token, config.JoinSecret, config.Join, config.Init = "", joinSecret, []string{other}, true
			config.InitNodes = 1
		})
		c.Node(3).Start()
	}},
	"full disk": {nodes: 1, says: says{"disk": "n1: disk full"}, harm: func(c *patient) {
		c.restartWith(1, func(config *db.Config) { config.DiskReserve = 1 << 40 })
	}},
	"blocked writer": {configure: keepIdleTransactions, says: says{"blocked": "has held the database default for"},
		harm: func(c *patient) {
			c.holdDatabase()
			c.failWriter()
		}},
	"wrong clock": {says: says{"clock": "n2: "}, harm: func(c *patient) { c.Node(2).SetClock(time.Hour) }},
	"write in the future": {nodes: 1, says: says{"time": "stands still"}, harm: func(c *patient) {
		c.Node(1).SetClock(time.Hour)
		c.Node(1).Exec("insert into t values(2)")
		c.Node(1).SetClock(0)
	}},
	"hanging applier": {says: says{"stalled": "n2: makes no progress"}, harm: func(c *patient) {
		c.poison(&poison{step: "store", hold: c.ended}, 2)
	}},
	"hanging decoder": {says: says{"not_ready": "it has applied the log up to"}, harm: func(c *patient) {
		c.poison(&poison{step: "decode", hold: c.ended}, 2)
	}},
	"failing entry": {says: says{"failing_entry": `n1: the database "default" waits`}, harm: func(c *patient) {
		c.poison(&poison{step: "store"}, 1, 2)
		c.Node(3).Kill() // only it has executed the write
	}},
	"lost database": {nodes: 1, says: says{"damaged": "n1: has damaged databases: shop"}, harm: func(c *patient) {
		client := c.createShop()
		backup, err := client.Backup()
		noError(c, err)
		noError(c, client.Restore(backup, nil)) // the log cannot repair a restored file
		id := c.Node(1).DatabaseID("shop")
		c.Node(1).Stop()
		c.Node(1).Damage(whole.Truncated, id, 0, "")
		c.Node(1).Start()
	}},
	"full database": {nodes: 1, says: says{"database_size": "shop has 9"},
		harm: func(c *patient) { c.createShop("max_bytes=1048576") }},
	"two contents": {nodes: 2, says: says{"differs": "differed", "disputed": "n2: its copy"},
		harm: func(c *patient) {
			c.loseRows(2)
			noError(c, c.Admin().Control("verify"))
		}},
	"wrong leader": {says: says{"wrong_results": "n2: had acknowledged writes to default"}, harm: func(c *patient) {
		c.loseRows(2)
		c.Until("the transfer", func() error { return c.Admin().Control("transfer", "n2") })
		c.Node(2).Exec("update t set a = 2")
		c.Eventually("healing in the list", func() bool {
			list := c.survey().Nodes[1].Healings
			return len(list) == 1 && list[0].Database == "default" && list[0].Acknowledged
		})
	}},
	"unfinished comparison": {says: says{"not_compared": "n3 did not take part"}, harm: func(c *patient) {
		c.Node(3).Stop()
		noError(c, c.Admin().Control("set", "cluster.verify_interval=5s"))
	}},
	"learner as leader": {says: says{"leaders": "cannot lead"}, harm: func(c *patient) {
		noError(c, c.Admin().Control("set", "cluster.leaders=n1,n3"))
		noError(c, c.Admin().Control("demote", "n3"))
	}},
	"half an upgrade": {says: says{"upgrade": "1 of 3 nodes"},
		configure: func(_ int, config *db.Config) { config.Versions = oldProgram },
		harm:      func(c *patient) { c.restartWith(2, func(config *db.Config) { config.Versions = newProgram }) }},
	"no renewal": {nodes: 2, says: says{"certificate": "n2: the certificate of this node expires"},
		configure: func(_ int, config *db.Config) { db.MachineOf(config).CertificateLifetime = time.Minute },
		harm: func(c *patient) { // a directory cannot be replaced by the new file
			file := filepath.Join(c.Node(2).Dir(), "tls", "node.crt")
			noError(c, errors.Join(os.Remove(file), os.MkdirAll(filepath.Join(file, "a"), 0o700)))
			time.Sleep(40 * time.Second)
		}},
	"HTTPS ends tomorrow": {nodes: 1, says: says{"http_certificate": "n1: the certificate for HTTPS expires"},
		harm: func(c *patient) { c.serveHTTP(24 * time.Hour) }},
	"HTTPS file emptied": {nodes: 1, says: says{"http_certificate": "n1: cannot read"}, harm: func(c *patient) {
		file, _ := c.serveHTTP(90 * 24 * time.Hour)
		c.await(nil)
		noError(c, errors.Join(os.Truncate(file, 0), os.Chtimes(file, time.Now(), time.Now())))
	}},
	"HTTP crowd": {nodes: 1, says: says{"http_connections": "n1: has refused"}, harm: func(c *patient) {
		_, socket := c.serveHTTP(90 * 24 * time.Hour)
		for range 5000 {
			conn, _ := net.Pipe()
			socket.conns <- loopbackConn{conn}
		}
	}},
	"unread log": {nodes: 1, says: says{"log_output": "n1: cannot write its log"}, harm: func(c *patient) {
		out, reader := net.Pipe()
		c.Cleanup(func() { reader.Close() })
		log := db.NewLogWriter(out)
		c.Node(1).DB().AddHealthCheck(log.Warnings)
		_, err := log.Write([]byte("line\n"))
		noError(c, err)
	}},
	"one archive": {says: says{"archive_absent": "n1: runs without"},
		harm: func(c *patient) { c.archiveTo(archive.Directory(c.TempDir()), 3) }},
	"two archives": {nodes: 2, says: says{"archive_failing": "another directory"}, harm: func(c *patient) {
		c.archiveTo(archive.Directory(c.TempDir()), 1)
		c.archiveTo(archive.Directory(c.TempDir()), 2)
	}},
	"unusable archive": {nodes: 1, says: says{"archive_failing": "n1: cannot write"}, harm: func(c *patient) {
		file := filepath.Join(c.TempDir(), "file")
		noError(c, os.WriteFile(file, nil, 0o600))
		c.archiveTo(archive.Directory(filepath.Join(file, "archive")), 1)
	}},
	"silent archive": {nodes: 1, harm: func(c *patient) {
		c.archiveTo(silentStore{archive.Directory(c.TempDir()), c.ended}, 1)
		time.Sleep(5 * time.Minute)
	}, says: says{"archive_stalled": "n1: has waited 5m", "archive_behind": "n1: has not archived"}},
	"emptied archive": {nodes: 1, says: says{"archive_gap": "n1: has found"}, harm: func(c *patient) {
		dir := c.fillArchive()
		noError(c, os.Rename(dir, dir+".moved"))
		c.Node(1).Exec("insert into t values(2)")
	}},
	"older disk": {nodes: 1, says: says{"lost_writes": "the archive has writes that"}, harm: func(c *patient) {
		c.fillArchive()
		image := c.Node(1).Image()
		c.Node(1).Exec("insert into t values(3)")
		c.Node(1).Stop()
		c.Node(1).Revert(image)
		c.Node(1).Start()
	}},
	"empty disk": {says: says{"replaced_disk": "n3: has started with an empty disk"}, harm: func(c *patient) {
		c.Node(3).Stop()
		noError(c, os.RemoveAll(c.Node(3).Dir()))
		c.Node(3).Start()
	}},
	"failed sync": {says: says{"failed_sync": "n3: has stopped because the disk"}, harm: func(c *patient) {
		c.restartWith(3, func(config *db.Config) {
			db.MachineOf(config).SQLFault = func(op sqlite.FaultOp, _ string, _ int64, _ int) int {
				if op == sqlite.FaultSync {
					return sqlite.CodeIOErr
				}
				return 0
			}
		})
		c.Node(1).Exec("insert into t values(2)")
		<-c.Node(3).DB().Done()
	}},
	"deleted object": {nodes: 1, says: says{"archive_incomplete": "the archive lacks"}, harm: func(c *patient) {
		store := archive.Directory(c.fillArchive())
		objects, err := store.List(c.Context(), "")
		noError(c, err)
		objects = slices.DeleteFunc(objects, func(o archive.Object) bool { return !strings.Contains(o.Name, "/log/") })
		noError(c, store.Delete(c.Context(), objects[len(objects)-2].Name))
		c.archiveTo(store, 1) // a new leader reads the archive at once
	}},
}

// A healthy cluster has no warning, and each fault appears in the survey and in the metric.
func TestHealthChecks(t *testing.T) {
	t.Parallel()
	caused := says{}
	for name, cause := range healthCauses {
		maps.Copy(caused, cause.says)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			whole.Start(t, whole.Options{Nodes: cause.nodes, Configure: cause.configure}, func(started *whole.Cluster) {
				c := &patient{started, make(chan struct{})}
				defer close(c.ended)
				c.Node(1).Exec("create table t(a); insert into t values(1)")
				c.await(nil)
				cause.harm(c)
				c.await(cause.says)
			})
		})
	}
	for _, check := range documented(t, "metrics.md", "`check`") {
		if caused[check] == "" {
			t.Errorf("the check %s needs a cause in healthCauses", check)
		}
	}
}

func keepIdleTransactions(_ int, config *db.Config) {
	config.TransactionIdle, config.TransactionTime = time.Hour, time.Hour
}

// holdDatabase begins a migration that keeps the write lock.
func (c *patient) holdDatabase() *driver.Conn {
	conn, err := c.Connector(driver.Config{}).Open(c.Context())
	noError(c, err)
	c.Cleanup(func() { conn.Close() })
	mustRun(c.T, conn, "begin immediate")
	mustRun(c.T, conn, "create table u(a)")
	return conn
}

// failWriter lets a write give up after a second.
func (c *patient) failWriter() {
	conn, err := c.Connector(driver.Config{}).Open(c.Context())
	noError(c, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Second)
	defer cancel()
	results, err := conn.Execute(ctx, driver.Request{SQL: "insert into t values(2)"})
	if err == nil {
		_, err = drain(results)
	}
	if err == nil {
		c.Fatal("the write was not blocked")
	}
}

// A database is blocked only while both hold: its lock is old, and a writer has failed behind it. The warning changes
// neither readiness nor may_stop, and its remedy ends it.
func TestBlockedDatabase(t *testing.T) {
	t.Parallel()
	whole.Start(t, whole.Options{Configure: keepIdleTransactions}, func(started *whole.Cluster) {
		c := &patient{Cluster: started}
		expectHealthy := func(when string) {
			if s := c.survey(); !s.Well {
				c.Errorf("%s: %v", when, s.Warnings)
			}
		}
		c.Node(1).Exec("create table t(a)")
		noError(c, c.Admin().Control("set", "cluster.verify_interval=20s")) // the node itself will wait to write
		c.await(nil)
		first := c.holdDatabase()
		c.failWriter()
		expectHealthy("behind a young transaction")
		mustRun(c.T, first, "rollback")

		c.holdDatabase()
		time.Sleep(5 * time.Minute)
		expectHealthy("behind a migration that nobody waits for")
		c.failWriter()
		s := c.survey()
		if len(s.Warnings) != 1 || s.Warnings[0].Check != "blocked" || s.Tolerates != 1 {
			c.Fatalf("the survey is %+v", s)
		}
		if check, err := typed.New(first.Control).MayStop(c.Context(), "n2"); err != nil || check.Refusal != "" {
			c.Errorf("may_stop answers %+v, %v", check, err)
		}
		_, session, _ := strings.Cut(s.Warnings[0].Remedy, "`rsqld cancel ")
		mustControl(c.T, first, "cancel", strings.TrimSuffix(session, "`"))
		c.await(nil)
		c.Node(2).Exec("insert into t values(3)")
	})
}

// patient is a cluster with the table t.
type patient struct {
	*whole.Cluster
	ended chan struct{} // closed before the nodes stop
}

func (c *patient) survey() typed.Survey {
	c.Helper()
	first := driver.Config{Addresses: []string{c.Node(1).Address()}, NoDiscovery: true}
	conn, err := c.Connector(first).Open(c.Context())
	noError(c, err)
	defer conn.Close()
	s, err := typed.New(conn.Control).Survey(c.Context())
	noError(c, err)
	return s
}

// metric returns the positive values of the metric by "CHECK NODE".
func (c *patient) metric() map[string]float64 {
	counts := map[string]float64{}
	for _, family := range c.Node(1).DB().Metrics() {
		for _, v := range family.Values {
			if family.Name == "rsqld_health_warnings" && v.Number > 0 {
				counts[strings.Join(v.Labels, " ")] = v.Number
			}
		}
	}
	return counts
}

// await waits until the survey has some warnings, or with nil none, and the metric counts exactly those of the survey.
func (c *patient) await(want says) {
	c.Helper()
	checks := documented(c.T, "metrics.md", "`check`")
	c.Until(fmt.Sprint("the warnings ", want), func() error {
		s, missing, counts := c.survey(), maps.Clone(want), map[string]float64{}
		for _, w := range s.Warnings {
			if w.Remedy == "" || s.Well || !slices.Contains(checks, w.Check) {
				c.Fatalf("the warning is %+v, and the cluster is well: %v", w, s.Well)
			}
			counts[w.Check+" "+w.Node]++
			if strings.Contains(w.Node+": "+w.Text, want[w.Check]) {
				delete(missing, w.Check)
			}
		}
		if metric := c.metric(); len(missing) > 0 || s.Well != (want == nil) || !maps.Equal(metric, counts) {
			time.Sleep(time.Second)
			return fmt.Errorf("the survey has %v, and the metric %v", s.Warnings, metric)
		}
		return nil
	})
}

func (c *patient) restartWith(node int, change func(*db.Config)) {
	c.Node(node).Stop()
	c.Node(node).Configure(change)
	c.Node(node).Start()
}

// poison lets the third node acknowledge a write that some others cannot execute.
func (c *patient) poison(p *poison, nodes ...int) {
	for _, n := range nodes {
		c.restartWith(n, func(config *db.Config) {
			injectFault(config, func(s string, e raft.Entry) error { return p.strike(n, s, e) })
		})
	}
	c.Until("the transfer", func() error { return c.Admin().Control("transfer", "n3") })
	noError(c, c.Client(3).Exec(poisonedWrite))
}

func (c *patient) createShop(options ...string) *whole.Client {
	noError(c, c.Admin().Control("database", append([]string{"create", "shop"}, options...)...))
	client := c.ClientWith(driver.Config{Database: "shop"})
	noError(c, client.Exec("create table t(a); insert into t values(zeroblob(960000))"))
	return client
}

// loseRows empties the table in the file of one node.
func (c *patient) loseRows(node int) {
	noError(c, c.ClientWith(driver.Config{Level: driver.LevelLinearizable}, node).Exec("select * from t"))
	c.Node(node).Stop()
	files, err := filepath.Glob(filepath.Join(c.Node(node).Dir(), "db", "*", "main.sqlite"))
	noError(c, err)
	conn, err := sqlite.Open(files[0], sqlite.Options{})
	noError(c, err)
	noError(c, errors.Join(conn.Exec("delete from t"), conn.Close()))
	c.Node(node).Start()
	c.await(nil)
}

func (c *patient) archiveTo(store archive.Store, node int) {
	c.restartWith(node, func(config *db.Config) { config.Archive = store })
}

// fillArchive returns the directory of an archive with several objects of the log.
func (c *patient) fillArchive() string {
	dir := filepath.Join(c.TempDir(), "archive")
	c.archiveTo(archive.Directory(dir), 1)
	for range 4 {
		c.Leader().Exec("insert into t values(2)")
		time.Sleep(5 * time.Second)
	}
	c.await(nil)
	return dir
}

// silentStore hangs in each upload, like a mount whose server is lost.
type silentStore struct {
	archive.Store
	ended chan struct{}
}

func (s silentStore) Put(context.Context, string, []byte) error {
	<-s.ended
	return os.ErrClosed
}

// serveHTTP gives the first node an HTTP server. It returns the file with its certificate and key, and its socket.
func (c *patient) serveHTTP(lifetime time.Duration) (string, pipeSocket) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now(), NotAfter: time.Now().Add(lifetime)}
	certificate, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	noError(c, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	noError(c, err)
	file := filepath.Join(c.TempDir(), "https.pem")
	noError(c, os.WriteFile(file, append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), 0o600))
	socket := pipeSocket{conns: make(chan net.Conn)}
	socket.close = sync.OnceFunc(func() { close(socket.conns) })
	config := httpapi.ServerConfig{CertificateFile: file, KeyFile: file}
	server, err := httpapi.Serve(socket, http.NotFoundHandler(), config)
	noError(c, err)
	c.Cleanup(func() { noError(c, server.Close(context.Background())) })
	c.Node(1).DB().AddHealthCheck(server.Warnings)
	return file, socket
}

// pipeSocket is a listener for virtual time.
type pipeSocket struct {
	conns chan net.Conn
	close func()
}

func (s pipeSocket) Addr() net.Addr { return loopbackConn{}.RemoteAddr() }
func (s pipeSocket) Close() error   { s.close(); return nil }

func (s pipeSocket) Accept() (net.Conn, error) {
	if conn, open := <-s.conns; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

type loopbackConn struct{ net.Conn }

func (loopbackConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
