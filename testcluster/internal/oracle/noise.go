package oracle

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/driver"
)

// noise is two other clients, whose writes to the table noise share batches of log entries with those of a script. Every fourth
// write fails with OR ROLLBACK, which makes the nodes apply its batch again.
type noise struct {
	connector *driver.Connector
	clients   []driverDoor
	outcomes  chan error
	running   int
	sent      int
	// acknowledged is the number of rows that the table must have.
	acknowledged int64
}

// errDuplicate is the outcome of a write that has failed as intended.
var errDuplicate = errors.New("duplicate")

// write waits for the previous writes, and begins one of each client.
func (n *noise) write(ctx context.Context) error {
	if err := n.wait(); err != nil {
		return err
	}
	for len(n.clients) < 2 {
		conn, err := n.connector.Open(ctx)
		if err != nil {
			return err
		}
		n.clients, n.outcomes = append(n.clients, driverDoor{conn}), make(chan error)
	}
	for _, client := range n.clients {
		n.running++
		n.sent++
		first, second := n.sent, -n.sent
		if n.sent%4 == 0 {
			second = first
		}
		go func() {
			_, err := client.conn.ExecContext(ctx, fmt.Sprintf("insert or rollback into noise(n) values(%d), (%d)", first, second), nil)
			if first == second && errors.Is(err, driver.ErrUnique) {
				err = errDuplicate
			}
			n.outcomes <- err
		}()
	}
	return nil
}

// wait waits for the running writes. No transaction may be open, because they may be waiting for it.
func (n *noise) wait() (err error) {
	for ; n.running > 0; n.running-- {
		switch outcome := <-n.outcomes; {
		case outcome == nil:
			n.acknowledged += 2
		case !errors.Is(outcome, errDuplicate):
			err = fmt.Errorf("a write of another client: %w", outcome)
		}
	}
	return err
}

func (n *noise) close() error {
	err := n.wait()
	for _, client := range n.clients {
		err = errors.Join(err, client.conn.Close())
	}
	return err
}
