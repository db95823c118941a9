package main

import "context"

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
	operations: cards(1, passJob(claimInTransaction)),
	conditions: func(acknowledged map[string]int) []condition {
		return []condition{
			{query: "SELECT count(*) FROM done", want: acknowledged["completed"]},
			{query: "SELECT count(*) FROM job", want: backlog + acknowledged["add"] - acknowledged["completed"]},
			{query: "SELECT count(*) FROM job WHERE state <> 0"},
		}
	},
}

// claim is queue with one UPDATE … RETURNING instead of the first transaction.
var claim = application{tables: queue.tables, operations: cards(1, passJob(claimAtOnce)), conditions: queue.conditions}

const oldestJob = " FROM job WHERE state = 0 ORDER BY id LIMIT 1"

func claimInTransaction(t *terminal) (id int, err error) {
	err = t.transact("claim", func(a *attempt) {
		id = a.one("SELECT id, payload" + oldestJob + t.locking("FOR UPDATE SKIP LOCKED")).int(0)
		a.exec("UPDATE job SET state = 1 WHERE id = $1", id)
	})
	return id, err
}

func claimAtOnce(t *terminal) (id int, err error) {
	update := "UPDATE job SET state = 1 WHERE id = (SELECT id" + oldestJob + t.locking("FOR UPDATE SKIP LOCKED") +
		") RETURNING id, payload"
	err = t.retry("claim", func(context.Context) error { return t.db.QueryRow(update).Scan(&id, new(string)) })
	if err == nil {
		t.acknowledge(1, nil)
	}
	return id, err
}

func passJob(take func(*terminal) (id int, err error)) func(*terminal) error {
	return func(t *terminal) error {
		if err := t.write("add", "INSERT INTO job(state, payload) VALUES (0, $1)", t.letters(80, 120)); err != nil {
			return err
		}
		id, err := take(t)
		if err != nil {
			return err
		}
		return t.transact("complete", func(a *attempt) {
			a.exec("INSERT INTO done VALUES ($1, $2)", id, t.id)
			a.exec("DELETE FROM job WHERE id = $1", id)
			a.work["completed"]++
		})
	}
}
