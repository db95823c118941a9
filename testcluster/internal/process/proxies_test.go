//go:build clients && unix

package process

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// proxyName is the name of the proxy in the shipped files. The nodes know it only from their certificate.
const proxyName = "db.example.net"

// TestProxies runs the configurations in deploy/proxy with the real programs.
func TestProxies(t *testing.T) {
	for name, start := range map[string]func(*proxied){
		"haproxy": (*proxied).haproxy,
		"nginx":   func(p *proxied) { p.nginx() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProxied(t)
			start(p)
			p.transaction()
			p.feed()
			p.backup()
			p.console()
			long := "/db/query?q=select+length('" + strings.Repeat("x", 100_000) + "')+n"
			p.expect(p.read(long, ""), "[[100000]]")

			p.resend()
			p.survive("killed", (*Process).Kill).Start()
			p.survive("frozen", func(n *Process) { harness.Must(t, n.run.Signal(syscall.SIGSTOP)) })
		})
	}
}

// TestProxiesSlowWrites proves that nginx still uses the nodes after a write has timed out at each of them.
func TestProxiesSlowWrites(t *testing.T) {
	t.Parallel()
	p := newProxied(t)
	p.nginx("proxy_read_timeout 35s", "proxy_read_timeout 2s")
	const endless = `["create table t as with recursive c(x) as (select 1 union all select x + 1 from c)` +
		` select max(x) from c"]`
	for range p.nodes {
		if status := p.status("/db/execute?timeout=5m", endless); status != http.StatusGatewayTimeout {
			t.Fatalf("an endless write has status %d", status)
		}
	}
	for range p.nodes {
		p.expect(p.read("/db/query?level=none", `["select count(*) from city"]`), "[[0]]")
	}
}

// proxied is a cluster behind a proxy.
type proxied struct {
	t                   *testing.T
	nodes               []*Process
	dir, address, token string
	client              *http.Client
}

func newProxied(t *testing.T) *proxied {
	p := &proxied{t: t, dir: t.TempDir(), address: launch.Address(t)}
	host, _, err := net.SplitHostPort(p.address)
	harness.Must(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Must(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: proxyName}, DNSNames: []string{proxyName},
		IPAddresses: []net.IP{net.ParseIP(host)},
		NotBefore:   time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	harness.Must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	harness.Must(t, err)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	p.write("ca.crt", string(certificate))
	both := p.write("proxy.pem",
		string(certificate)+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	p.client = &http.Client{Timeout: time.Minute,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}

	p.nodes = Trio(t, "--http=", "--http-cert", both, "--http-key", both)
	p.token = p.nodes[0].NewUser("me", "admin")
	harness.Must(t, harness.Manage(t.Context(), p.nodes[0].Config(), "set", "changes.keep=1h"))
	p.nodes[0].Exec("create table city(name text, people integer)")
	return p
}

func (p *proxied) write(name, content string) (path string) {
	path = filepath.Join(p.dir, name)
	harness.Must(p.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// replace replaces pairs of texts, each of which must occur.
func (p *proxied) replace(text string, pairs ...string) string {
	for i := 0; i < len(pairs); i += 2 {
		p.expect(text, pairs[i])
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func (p *proxied) expect(text, part string) {
	p.t.Helper()
	if !strings.Contains(text, part) {
		p.t.Fatalf("%q is missing in %.2000s", part, text)
	}
}

// shipped returns a file of deploy/proxy with the addresses and paths of the test.
func (p *proxied) shipped(name string, pairs ...string) string {
	for i, n := range p.nodes {
		pairs = append(pairs, fmt.Sprintf("db%d.example.net:4001", i+1), n.Address)
	}
	return p.replace(readFile(p.t, "../../../deploy/proxy/"+name), append(pairs, "/etc/ssl/rsqld", p.dir)...)
}

func (p *proxied) haproxy() {
	p.run("haproxy", "-db", "-f", p.write("haproxy.cfg", p.haproxyConfig()))
}

func (p *proxied) haproxyConfig() string {
	return p.shipped("haproxy.cfg", "bind :443", "bind "+p.address, "user haproxy", "", "group haproxy", "",
		"127.0.0.1:4009", launch.Address(p.t)) // several tests run at once
}

// nginx starts nginx, with pairs of texts replaced in its configuration.
func (p *proxied) nginx(pairs ...string) {
	config := "daemon off; master_process off; pid nginx.pid; error_log stderr; events {} http { access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += kind + "_temp_path temp;\n"
	}
	config += p.shipped("nginx.conf", append(pairs, "listen 443", "listen "+p.address)...) + "}"
	p.run("nginx", "-e", "stderr", "-p", p.dir, "-c", p.write("nginx.conf", config))
}

// run runs a proxy until the test ends.
func (p *proxied) run(program string, args ...string) {
	if _, err := exec.LookPath(program); err != nil {
		program = "/usr/sbin/" + program // which is only in the PATH of root
	}
	launch.Spawn(p.t, exec.Command(program, args...))
	harness.Eventually(p.t, "the proxy to listen", func(context.Context) error {
		conn, err := net.Dial("tcp", p.address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// send sends a request, which is a POST if it has a body.
func (p *proxied) send(path, body string) *http.Response {
	p.t.Helper()
	r, err := http.NewRequest(http.MethodGet, "https://"+p.address+path, strings.NewReader(body))
	harness.Must(p.t, err)
	if body != "" {
		r.Method = http.MethodPost
	}
	r.Host = proxyName
	r.Header.Set("Origin", "https://"+proxyName) // like the console
	r.Header.Set("Authorization", "Bearer "+p.token)
	answer, err := p.client.Do(r)
	harness.Must(p.t, err)
	return answer
}

func (p *proxied) status(path, body string) int {
	p.t.Helper()
	answer := p.send(path, body)
	harness.Must(p.t, answer.Body.Close())
	return answer.StatusCode
}

// open sends a request, and returns the body of its successful answer.
func (p *proxied) open(path, body string) io.ReadCloser {
	p.t.Helper()
	answer := p.send(path, body)
	if answer.StatusCode != http.StatusOK {
		text, err := io.ReadAll(answer.Body)
		p.t.Fatalf("%.60s: %s: %s, %v", path, answer.Status, text, err)
	}
	return answer.Body
}

func (p *proxied) read(path, body string) string {
	p.t.Helper()
	answer := p.open(path, body)
	defer answer.Close()
	text, err := io.ReadAll(answer)
	harness.Must(p.t, err)
	return string(text)
}

// awaitLine reads a stream up to a line that contains a text, and closes it.
func (p *proxied) awaitLine(stream io.ReadCloser, text string) {
	p.t.Helper()
	defer stream.Close()
	for lines := bufio.NewReader(stream); ; {
		line, err := lines.ReadString('\n')
		harness.Must(p.t, err)
		if strings.Contains(line, text) {
			return
		}
	}
}

// script returns a command that runs the JavaScript of docs/libsql.md, and then more with the same client.
func (p *proxied) script(more string) *exec.Cmd {
	_, example, _ := strings.Cut(readFile(p.t, "../../../docs/libsql.md"), "```js\n")
	example, _, _ = strings.Cut(example, "```")
	c := exec.CommandContext(harness.Timeout(p.t, 2*time.Minute), "node", "--input-type=module", "-e", example+more)
	c.Dir, c.Stderr = "../../clients/readme", p.t.Output()
	c.Env = append(os.Environ(), "RSQLD_URL=https://"+p.address, "RSQLD_TOKEN="+p.token,
		"NODE_EXTRA_CA_CERTS="+filepath.Join(p.dir, "ca.crt"))
	return c
}

// transaction sends more requests in a transaction than there are nodes.
func (p *proxied) transaction() {
	harness.Must(p.t, p.script(`for (const end of ["rollback", "commit"]) {
		const tx = await db.transaction("write");
		for (let i = 0; i < 7; i++) await tx.execute("insert into city values('Lima', 1)");
		await tx[end]();
	}`).Run())
	p.nodes[0].EventuallyValue(int64(7), "select count(*) from city where name = 'Lima'")
}

func (p *proxied) feed() {
	feed := p.open("/v1/changes", "")
	p.read("/db/execute", `["insert into city values('Oslo', 1)"]`)
	p.awaitLine(feed, "Oslo")
}

// backup downloads a backup, lets sqlite3 read it, and loads it again.
func (p *proxied) backup() {
	p.read("/db/execute", `["create table large as select zeroblob(3000000) b"]`)
	backup := p.read("/db/backup", "")
	out, err := exec.Command("sqlite3", p.write("backup", backup),
		"pragma integrity_check; select length(b) from large").Output()
	harness.Must(p.t, err)
	p.expect(string(out), "ok\n3000000\n")
	p.read("/db/execute", `["drop table large"]`)
	p.read("/db/load", backup)
	p.expect(p.read("/db/query", `["select length(b) from large"]`), "[[3000000]]")
}

// console requests the page, its files and its live state.
func (p *proxied) console() {
	page := p.read("/", "")
	p.expect(page, `"console/main.js"`)
	for _, file := range regexp.MustCompile(`console/[\w.]+`).FindAllString(page, -1) {
		p.read("/"+file, "")
	}
	p.expect(p.read("/v1/user", ""), `"admin"`)
	p.awaitLine(p.open("/v1/watch", ""), "data:")
}

// survive lets one client write until 100 writes in a row have succeeded after the fault of the leader. The client
// then checks that each acknowledged write is stored, and none twice.
func (p *proxied) survive(name string, fault func(*Process)) (leader *Process) {
	table := "after_" + name
	p.nodes[0].Exec("create table " + table + "(n)")
	c := p.script(strings.ReplaceAll(`
		let faulty = false, failed = 0, longest = 0, last = Date.now();
		process.stdin.on("end", () => { faulty = true }).resume();
		const acknowledged = [];
		for (let n = 0, streak = 0; streak < 100; n++) {
			if (n === 20) console.log("writing");
			try {
				await db.execute("insert into TABLE values(?)", [n]);
				acknowledged.push(n);
				longest = Math.max(longest, Date.now() - last);
				last = Date.now();
				if (faulty) streak++;
			} catch (error) {
				if (++failed > 5) throw error;
				streak = 0;
			}
		}
		const stored = (await db.execute("select n from TABLE")).rows.map((row) => row.n);
		if (new Set(stored).size !== stored.length || !acknowledged.every((n) => stored.includes(n))) {
			throw new Error("acknowledged: " + acknowledged + "; stored: " + stored);
		}
		console.error("TABLE:", failed, "failed, longest pause", longest, "ms");`, "TABLE", table))
	stdin, err := c.StdinPipe()
	harness.Must(p.t, err)
	stdout, err := c.StdoutPipe()
	harness.Must(p.t, err)
	harness.Must(p.t, c.Start())
	p.awaitLine(stdout, "writing")
	time.Sleep(12 * time.Second) // until the proxy uses all nodes again after an earlier fault
	leader = LeaderOf(p.t, p.nodes...)
	fault(leader)
	harness.Must(p.t, stdin.Close())
	harness.Must(p.t, c.Wait())
	return leader
}
