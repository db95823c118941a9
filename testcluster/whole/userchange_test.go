package whole

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

// addAdministrator returns a session of a new administrator.
func (c *Cluster) addAdministrator(name string) control.Client {
	rows, err := c.Leader().Control("user", "add", name, "role=admin")
	c.must(err)
	config := driver.Config{Addresses: []string{c.Leader().Address()}, Token: rows[0][0].(string)}
	conn, err := c.Connector(config).Open(c.Context())
	c.must(err)
	return control.New(conn.Control)
}

// inBackground begins a command, and gives it the time to reach its wait.
func (c *Cluster) inBackground(client control.Client, command string) <-chan error {
	words, ended := strings.Fields(command), make(chan error, 1)
	go func() {
		_, err := client.Visit(c.Context(), words[0], words[1:], nil)
		ended <- err
	}()
	time.Sleep(100 * time.Millisecond)
	return ended
}

// A change of a user that waits for a transaction does not delay the removal of another user's right.
func TestWaitingChangeDelaysNoRemoval(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		operator, job, writer := c.addAdministrator("ann"), c.addAdministrator("bob"), c.Client()
		c.must(<-c.inBackground(operator, "user add app role=admin"))
		for _, removal := range []string{"set app disabled=true", "set app role=read", "revoke app", "remove app"} {
			c.must(writer.Exec("begin immediate"))
			waiting := c.inBackground(job, "user set bob ttl=30d")
			if len(waiting) != 0 {
				c.Fatalf("the change does not wait for the transaction: %v", <-waiting)
			}
			removed := c.inBackground(operator, "user "+removal)
			if len(removed) == 0 {
				c.Errorf("user %s waits", removal)
			}
			c.must(<-removed)
			c.must(<-waiting)
			c.must(writer.Exec("rollback"))
		}
	})
}

// An administrator whose command waits beside its own disabling does not undo that, in whichever order the two run.
func TestDisabledAdministratorStaysDisabled(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		operator, job, writer := c.addAdministrator("ann"), c.addAdministrator("job"), c.Client()
		for round := range 20 {
			name := fmt.Sprint("controller", round)
			controller := c.addAdministrator(name)
			c.must(writer.Exec("begin immediate"))
			extended := c.inBackground(job, "user set "+name+" ttl=30d") // the others wait for its lock
			disabled := c.inBackground(operator, "user set "+name+" disabled=true")
			enabled := c.inBackground(controller, "user set "+name+" disabled=false")
			c.must(errors.Join(writer.Exec("rollback"), <-extended, <-disabled))
			refusal := <-enabled
			if facts := c.facts(); facts[name+".state"] != "disabled" || facts[name+".expires"] != "true" {
				c.Errorf("%s has got %v, and is in %v", name, refusal, facts)
			}
		}
	})
}

// An administrator that renews its token beside its own revocation gets no valid one.
func TestRevokedAdministratorGetsNoToken(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		operator := c.addAdministrator("ann")
		for round := range 20 {
			name := fmt.Sprint("controller", round)
			controller, renewed := c.addAdministrator(name), make(chan string, 1)
			go func() {
				token, _ := controller.NewCredential(c.Context(), name, control.UserOptions{}) // it may be too late
				renewed <- token
			}()
			c.must(operator.RevokeAll(c.Context(), name))
			if token := <-renewed; token != "" {
				_, err := c.Connector(driver.Config{Token: token}).Open(c.Context())
				if !errors.Is(err, driver.ErrDenied) {
					c.Errorf("the login of %s with its new token returns %v", name, err)
				}
			}
		}
	})
}
