package main

import (
	"bufio"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// wholeJobs move a whole database. Each needs the files or the rows that the earlier ones have left.
var wholeJobs = []string{"import of CSV", "backup", "dump", "a table as CSV", "restore of the backup", "restore of the dump", "a new node"}

// eventSchema is valid in both systems.
const eventSchema = `CREATE TABLE event(id INTEGER PRIMARY KEY, owner INTEGER, at TEXT, amount REAL, body TEXT);
	CREATE INDEX by_owner ON event(owner, at)`

// A mover is a new single server with an empty table of events.
type mover struct {
	// jobs has a function for each of wholeJobs, or nil if the system lacks that job.
	jobs []func() error
	// open returns a pool at the newest server.
	open func() (*sql.DB, error)
}

// compareWhole prints the seconds of each job on a table with a number of rows.
func compareWhole(h *host, o options, out io.Writer) error {
	source := filepath.Join(h.dir, "events.csv")
	digest, err := writeEvents(source, o.whole)
	if err != nil {
		return err
	}
	names := []string{"rsqld", "PostgreSQL"}
	starts := []func(h *host, o options, dir, source string) (mover, error){nodeMover, postgresMover}
	var taken [2][][]sample // by side and job
	for side := range taken {
		taken[side] = make([][]sample, len(wholeJobs))
	}
	_, err = alternate(o.rounds, len(starts), func(side int) (sample, error) {
		dir := filepath.Join(h.dir, "server")
		m, err := starts[side](h, o, dir, source)
		if err == nil {
			err = m.measure(digest, taken[side])
		}
		if err := errors.Join(err, h.stopAll(), os.RemoveAll(dir)); err != nil {
			return sample{}, fmt.Errorf("measuring %s: %w", names[side], err)
		}
		return sample{}, nil
	})
	if err != nil {
		return err
	}
	text := "| job | rsqld, seconds | PostgreSQL, seconds |\n|---|--:|--:|\n"
	for i, job := range wholeJobs {
		text += join([]string{job, seconds(taken[0][i]), seconds(taken[1][i])})
	}
	_, err = io.WriteString(out, text)
	return err
}

// seconds formats the median duration.
func seconds(samples []sample) string {
	if len(samples) == 0 {
		return ""
	}
	return fmt.Sprintf("%.1f", median(samples, func(s sample) float64 { return s.elapsed.Seconds() }))
}

// writeEvents writes a CSV file of about 200 bytes for each row, and returns the result of the query in measure.
func writeEvents(path string, rows int) (digest int64, err error) {
	file, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	w, random := bufio.NewWriter(file), rand.New(rand.NewPCG(1, 1))
	fmt.Fprintln(w, "id,owner,at,amount,body")
	for id := 1; id <= rows; id++ {
		owner, at := random.IntN(200_000), time.Unix(1_700_000_000+3*int64(id), 0).UTC().Format(time.DateTime)
		body := fmt.Sprintf("session %016x%016x opens /shop/items/%d with Mozilla/5.0 (X11; Linux x86_64) and notes %016x%016x",
			random.Uint64(), random.Uint64(), random.IntN(50_000), random.Uint64(), random.Uint64())
		fmt.Fprintf(w, "%d,%d,%s,%.2f,%s\n", id, owner, at, 1000*random.Float64(), body)
		digest += int64(id + owner + len(body))
	}
	return digest, errors.Join(w.Flush(), file.Close()) // Flush returns the errors of all writes
}

// measure runs the jobs, and adds their durations to a list for each. After each job, the table must have the digest.
func (m mover) measure(digest int64, taken [][]sample) error {
	for i, job := range m.jobs {
		if job == nil {
			continue
		}
		began := time.Now()
		err := job()
		taken[i] = append(taken[i], sample{elapsed: time.Since(began)})
		var db *sql.DB
		if err == nil {
			db, err = m.open()
		}
		var got int64
		if err == nil {
			err = errors.Join(db.QueryRow("SELECT sum(id + owner + length(body)) FROM event").Scan(&got), db.Close())
		}
		if err == nil && got != digest {
			err = fmt.Errorf("the rows have the digest %d, and not %d", got, digest)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", wholeJobs[i], err)
		}
	}
	return nil
}

// nodeMover starts a node of rsqld in a directory.
func nodeMover(h *host, o options, dir, source string) (m mover, err error) {
	in := func(name string) string { return filepath.Join(dir, name) }
	c := &cluster{title: "rsqld", credential: in("n1/admin.pem")}
	program, err := findProgram(c.title, o.rsqld)
	if err != nil {
		return m, err
	}
	if c.leader, _, err = c.startNode(h, "node 1", program, "--data", in("n1")); err != nil {
		return m, err
	}
	command := func(verb string, args ...string) func() error {
		return func() error {
			_, err := h.run(nil, program, append([]string{verb, "--addr", c.leader, "--cred", c.credential}, args...)...)
			return err
		}
	}
	newest := c.leader
	m.jobs = []func() error{
		command("sql", "-c", ".import "+source+" event"),
		command("backup", in("backup")),
		command("dump", in("dump")),
		command("sql", "--csv", "-c", ".output "+in("csv"), "-c", "SELECT * FROM event"),
		command("restore", "--yes", in("backup")),
		command("restore", "--yes", in("dump")),
		func() (err error) {
			newest, _, err = c.startNode(h, "node 2", program, "--data", in("n2"), "--join", c.leader,
				"--join-token", "@"+in("n1/join-token"))
			return err
		},
	}
	m.open = func() (*sql.DB, error) {
		return sql.Open("rsqld", "rsqld://"+newest+"/?discover=false&cred="+url.QueryEscape(c.credential))
	}
	return m, command("sql", "-c", eventSchema)()
}

// postgresMover starts a server of PostgreSQL in a directory.
func postgresMover(h *host, o options, dir, source string) (m mover, err error) {
	in := func(name string) string { return filepath.Join(dir, name) }
	p, err := newPostgres(h, o.postgres, dir)
	if err == nil {
		err = p.startPrimary()
	}
	if err != nil {
		return m, err
	}
	ip, port, err := net.SplitHostPort(p.primary)
	if err != nil {
		return m, err
	}
	command := func(program string, args ...string) func() error {
		return func() error {
			return p.run(program, append([]string{"-h", ip, "-p", port, "-U", "postgres"}, args...)...)
		}
	}
	psql := func(args ...string) func() error {
		return command("psql", append([]string{"-Xq", "-v", "ON_ERROR_STOP=1"}, args...)...)
	}
	newest := p.primary
	m.jobs = []func() error{
		psql("-c", `\copy event FROM '`+source+`' CSV HEADER`),
		command("pg_basebackup", "-D", in("backup"), "-c", "fast"),
		command("pg_dump", "-f", in("dump")),
		psql("--csv", "-v", "FETCH_COUNT=10000", "-o", in("csv"), "-c", "SELECT * FROM event"),
		nil, // a server starts in the directory of its backup
		psql("-c", "DROP TABLE event", "-f", in("dump")),
		func() (err error) {
			if err = command("pg_basebackup", "-D", in("standby"), "-R", "-c", "fast")(); err == nil {
				newest, err = p.serve("standby")
			}
			return err
		},
	}
	m.open = func() (*sql.DB, error) {
		if newest != p.primary { // a standby has no certificate
			return sql.Open("pgx", "postgres://postgres@"+newest+"/postgres")
		}
		return p.open(newest, "")
	}
	return m, psql("-c", eventSchema)()
}
