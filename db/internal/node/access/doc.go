// Package access decides what the user of a session may do, and logs what must be traceable to a user.
//
// An [Account] names a user and a credential. A [Checker] looks up its role for each request, in the users that this node has
// applied. The package changes no user and does not wait for a node that is behind.
package access
