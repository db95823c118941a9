// Package httpapi serves HTTP on a node: health checks, metrics, expensive statements, profiles, and the protocols of
// libSQL and rqlite clients.
//
// [New] returns an [API], which is an [http.Handler]. A program that embeds a node can mount it in its own server. [Listen]
// opens the listener that `rsqld start` uses, which accepts HTTP and HTTPS on one port.
//
// [NewProxy] returns the API of `rsqld proxy`, which executes SQL in a remote cluster, with the failover of the driver.
//
// A request proves its user with a token in the Authorization header. The API opens a session for it on the node, in the
// same way as any other client, and the node checks the user's rights for each statement. There are no cookies, and
// nothing is permitted without a token except the health checks, which then reveal no details. This also applies to
// clients on the same machine: other users of the machine and web pages in a browser can connect to the loopback
// interface too.
//
// The token of a bound user selects the database of the session, and otherwise the host name or x-namespace. Paths whose answer
// does not come from the session, such as the metrics, refuse bound users.
//
// The package does not parse SQL, and does not import package db. Packages hrana and rqlite implement the protocols.
package httpapi
