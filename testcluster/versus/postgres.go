package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"database/sql"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
)

const (
	maxConnections = 300
	maxClients     = 256 // leaves connections for the checks
	standbys       = 2
)

// postgres is a primary server of PostgreSQL with its standbys. A commit waits for one of them.
type postgres struct {
	host    *host
	bin     string
	dir     string
	user    *syscall.Credential // nil: that of this program
	version string
	primary string // its address
}

// newPostgres creates the files of a primary server in a directory, unless that exists.
func newPostgres(h *host, bin, dir string) (p *postgres, err error) {
	p = &postgres{host: h, dir: dir}
	if p.bin, err = findPostgres(bin); err != nil {
		return nil, err
	}
	if p.user, err = postgresUser(); err != nil {
		return nil, err
	}
	if err = os.Mkdir(p.dir, 0o700); errors.Is(err, os.ErrExist) {
		return p, nil
	}
	if err := errors.Join(err, p.own(p.dir)); err != nil {
		return nil, err
	}
	return p, p.run("initdb", "-D", filepath.Join(p.dir, "primary"), "-U", "postgres", "-A", "trust", "--no-sync",
		"--locale", "C", "--encoding", "UTF8") // it then compares texts by bytes, as SQLite does
}

func startPostgres(h *host, bin string) (*postgres, error) {
	p, err := newPostgres(h, bin, filepath.Join(h.dir, "postgres"))
	if err != nil {
		return nil, err
	}
	if err := p.startPrimary("synchronous_standby_names=ANY 1 (*)"); err != nil {
		return nil, err
	}
	for i := range standbys {
		if err := p.startStandby(fmt.Sprint("standby", i+1)); err != nil {
			return nil, err
		}
	}
	if err := h.await("the standbys of PostgreSQL", p.check); err != nil {
		return nil, err
	}
	return p, p.ask("SELECT split_part(current_setting('server_version'), ' ', 1)", &p.version)
}

// findPostgres returns the directory with the programs of the server.
func findPostgres(bin string) (string, error) {
	if bin == "" {
		if program, err := exec.LookPath("postgres"); err == nil {
			if program, err = filepath.EvalSymlinks(program); err != nil {
				return "", err
			}
			bin = filepath.Dir(program)
		} else if output, err := exec.Command("pg_config", "--bindir").Output(); err == nil {
			bin = strings.TrimSpace(string(output))
		} else {
			return "", fmt.Errorf("postgres is not on the PATH, and pg_config fails (%w): install PostgreSQL, or set PG to its bin directory", err)
		}
	}
	bin, err := filepath.Abs(bin)
	if err != nil {
		return "", err
	}
	for _, program := range []string{"postgres", "initdb", "pg_basebackup", "pg_isready"} {
		if _, err := exec.LookPath(filepath.Join(bin, program)); err != nil {
			return "", fmt.Errorf("%w: set PG to the bin directory of a PostgreSQL server", err)
		}
	}
	return bin, nil
}

// postgresUser returns the user nobody if this program runs as root, which PostgreSQL refuses to do.
func postgresUser() (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return nil, fmt.Errorf("PostgreSQL does not run as root: %w", err)
	}
	uid, uidErr := strconv.ParseUint(nobody.Uid, 10, 32)
	gid, gidErr := strconv.ParseUint(nobody.Gid, 10, 32)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, errors.Join(uidErr, gidErr)
}

// own gives a file to the user of the servers.
func (p *postgres) own(path string) error {
	if p.user == nil {
		return nil
	}
	return os.Chown(path, int(p.user.Uid), int(p.user.Gid))
}

func (p *postgres) run(program string, args ...string) error {
	_, err := p.host.run(p.user, filepath.Join(p.bin, program), args...)
	return err
}

func (p *postgres) startPrimary(settings ...string) error {
	identity, err := selfSigned()
	if err != nil {
		return err
	}
	file := filepath.Join(p.dir, "server.pem")
	if err := errors.Join(os.WriteFile(file, identity, 0o600), p.own(file)); err != nil {
		return err
	}
	p.primary, err = p.serve("primary", append(settings, "ssl=on", "ssl_cert_file="+file, "ssl_key_file="+file)...)
	return err
}

func (p *postgres) startStandby(name string) error {
	ip, port, err := net.SplitHostPort(p.primary)
	if err != nil {
		return err
	}
	err = p.run("pg_basebackup", "-D", filepath.Join(p.dir, name), "-h", ip, "-p", port, "-U", "postgres", "-R", "-c", "fast", "--no-sync")
	if err != nil {
		return err
	}
	_, err = p.serve(name)
	return err
}

// serve starts the server of a data directory, and returns its address once it accepts connections.
func (p *postgres) serve(name string, settings ...string) (string, error) {
	port, err := freePort()
	if err != nil {
		return "", err
	}
	// The packets of clients and standbys come from the address at which they reach the server.
	ip, access := p.host.reached, filepath.Join(p.dir, "access.conf")
	rules := fmt.Appendf(nil, "host all all %[1]s/32 trust\nhost replication all %[1]s/32 trust\n", ip)
	if err := errors.Join(os.WriteFile(access, rules, 0o600), p.own(access)); err != nil {
		return "", err
	}
	args := []string{"-D", filepath.Join(p.dir, name), "-p", port, "-k", p.dir, "-c", "hba_file=" + access}
	settings = append(settings, "listen_addresses="+p.host.listening)
	for _, setting := range append(settings, fmt.Sprint("max_connections=", maxConnections), "shared_buffers=256MB") {
		args = append(args, "-c", setting)
	}
	name = "PostgreSQL's " + name
	if _, err := p.host.serve(name, p.user, filepath.Join(p.bin, "postgres"), args...); err != nil {
		return "", err
	}
	isReady := func() error { return p.run("pg_isready", "-h", ip, "-p", port) }
	return net.JoinHostPort(ip, port), p.host.await(name, isReady)
}

// selfSigned returns a certificate and its key as PEM.
func selfSigned() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "localhost"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 1, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), nil
}

func (p *postgres) name() string      { return "PostgreSQL " + p.version }
func (p *postgres) address() string   { return p.primary }
func (p *postgres) serialKey() string { return "BIGSERIAL PRIMARY KEY" }

func (p *postgres) dsn(address, database, keys string) string {
	return "postgres://postgres@" + address + "/" + database + "?" + strings.TrimSuffix("sslmode=require&"+keys, "&")
}

// open ignores the mode: all transactions of PostgreSQL are concurrent, and its primary has one way to read.
func (p *postgres) open(address, _ string) (*sql.DB, error) {
	return sql.Open("pgx", p.dsn(address, "postgres", ""))
}

func (p *postgres) createDatabase(name string, _ variant) (*sql.DB, error) {
	db, err := p.open(p.primary, "")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(execute(db, []string{"CREATE DATABASE " + name}), db.Close()); err != nil {
		return nil, err
	}
	// The checks are too short to gain from compiled queries.
	return sql.Open("pgx", p.dsn(p.primary, name, "jit=off"))
}

func (p *postgres) check() error {
	var count int
	err := p.ask("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'", &count)
	if err == nil && count != standbys {
		return fmt.Errorf("%d standbys can acknowledge a commit, and not %d", count, standbys)
	}
	return err
}

// checkpoint also does the work that autovacuum would do later.
func (p *postgres) checkpoint(*host) error {
	db, err := p.open(p.primary, "")
	if err != nil {
		return err
	}
	return errors.Join(execute(db, []string{"VACUUM ANALYZE", "CHECKPOINT"}), db.Close())
}

// used tells nothing, because the processes of PostgreSQL come and go.
func (p *postgres) used() (leader, follower time.Duration, err error) { return 0, 0, nil }

// ask reads one value from the primary.
func (p *postgres) ask(query string, value any) error {
	db, err := p.open(p.primary, "")
	if err != nil {
		return err
	}
	return errors.Join(db.QueryRow(query).Scan(value), db.Close())
}
