package cli

import (
	"cmp"
	"context"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/repl"
)

// waitTimeout bounds the waits of a request, unless the data source name sets a timeout. The nodes limit its execution, and
// their errors name the setting.
const waitTimeout = 30 * time.Second

// driverCluster opens sessions with a Connector of the driver.
type driverCluster struct{ *driver.Connector }

// connect returns the cluster of a target. It does not open a connection.
func connect(t target) (cluster, error) {
	config, err := driver.ParseDSN(t.address)
	if err != nil {
		return nil, err
	}
	if err := t.identify(&config); err != nil {
		return nil, err
	}
	config.Level = cmp.Or(driver.Level(t.level), config.Level)
	if t.leader {
		config.Target = driver.TargetLeader
	}
	config.WaitTimeout = waitTimeout
	if config.Client = "rsqld"; config.Data == "" && config.Credential == "" {
		config.Data = cmp.Or(t.data, defaultData) // the driver uses its socket only for the address of its node
	}
	connector, err := driver.NewConnector(config)
	if err != nil {
		return nil, err
	}
	return driverCluster{connector}, nil
}

// identify sets the credential. The flags of the command take precedence over the data source name, and this over the
// file in the default data directory.
func (t target) identify(config *driver.Config) (err error) {
	switch {
	case t.held != nil:
		config.Cred = t.held
	case t.token != "":
		config.Token, err = readToken(t.token)
	case t.credential == "" && (config.Token != "" || config.Credential != ""):
	default:
		config.Token = ""
		config.Credential, err = t.findCredential()
	}
	return err
}

// readLevel returns the level of the flag --level, or that of the data source name, or session.
func (t target) readLevel() string {
	if t.level != "" {
		return t.level
	}
	config, err := driver.ParseDSN(t.address)
	if err != nil || config.Level == "" {
		return "session" // connect reports the error of an invalid name
	}
	return string(config.Level)
}

// Open opens a session.
func (c driverCluster) Open(ctx context.Context) (repl.Client, error) {
	conn, err := c.Connector.Open(ctx)
	if err != nil {
		return nil, err
	}
	return repl.Session{Conn: conn}, nil
}
