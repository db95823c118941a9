// Package control administers an rsqld cluster from Go: it creates databases and users, changes settings, takes
// backups, changes the members, and reports their state.
//
//	admin := control.New(conn.Control) // conn is a *driver.Conn
//	_, err := admin.CreateDatabase(ctx, "shop", control.DatabaseOptions{})
//	token, err := admin.AddUser(ctx, "shop", control.UserOptions{Database: "shop"})
//
// Each method sends a verb of the protocol with the rights of the session's user. The nodes use the same declarations
// of options and rows. A node of an earlier release leaves newer fields empty, and answers a newer verb with
// [ErrUnknownVerb]. Other errors of the cluster are those of package driver.
//
// A [Client] opens no connection, and adds no retries to those of the driver. The package does not import SQLite.
package control
