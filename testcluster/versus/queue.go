package main

const backlog = 2000

// queue adds a job with a single write, claims the oldest one in a transaction, and completes it in another.
// PostgreSQL gets SKIP LOCKED.
var queue = application{
	tables: func(serialKey string) []string {
		return []string{
			"CREATE TABLE job(id " + serialKey + ", state INT, payload TEXT)",
			"CREATE INDEX job_state ON job(state, id)",
			"CREATE TABLE done(job BIGINT PRIMARY KEY, worker INT)",
			fill("job(state, payload)", backlog, "0, %s", filler(100)),
		}
	},
	operations: cards(1, passJob),
	conditions: func(acknowledged map[string]int) []condition {
		return []condition{
			{query: "SELECT count(*) FROM done", want: acknowledged["completed"]},
			{query: "SELECT count(*) FROM job", want: backlog + acknowledged["add"] - acknowledged["completed"]},
			{query: "SELECT count(*) FROM job WHERE state <> 0"},
		}
	},
}

func passJob(t *terminal) error {
	if err := t.write("add", "INSERT INTO job(state, payload) VALUES (0, $1)", t.letters(80, 120)); err != nil {
		return err
	}
	var id int
	err := t.transact("claim", func(a *attempt) {
		id = a.one("SELECT id, payload FROM job WHERE state = 0 ORDER BY id LIMIT 1" +
			t.locking("FOR UPDATE SKIP LOCKED")).int(0)
		a.exec("UPDATE job SET state = 1 WHERE id = $1", id)
	})
	if err != nil {
		return err
	}
	return t.transact("complete", func(a *attempt) {
		a.exec("INSERT INTO done VALUES ($1, $2)", id, t.id)
		a.exec("DELETE FROM job WHERE id = $1", id)
		a.work["completed"]++
	})
}
