// Package console, which is for rsqld's own use except for [Handler], contains the web console: a page that shows the
// live state of a cluster, an SQL editor and the rows of tables. A program that embeds a node passes [Handler] to
// package httpapi.
//
// The page consists of the files in the directory page: one HTML document, style sheets and ES modules, which browsers load
// without a build step. It contains no data. It reads the state of the cluster from /v1/watch and executes SQL through the
// protocol of libSQL clients, both with the token of a user. Package httpapi serves them.
//
// `make test-page` checks all modules with TypeScript. Those that begin with @ts-check have their types in comments,
// and pass its strict checks.
//
// # What a tab keeps
//
// The tab's storage holds the token, the sessions and the user's work (kept.js). Another token empties it and loads the
// page again, so that no module has to forget anything itself. Only the switch read-only and the level remain.
//
// # Editing rows
//
// A numeric column accepts only numbers unless the user chooses another kind. In a column without a type, codes such as
// +49151, 007 and 1.10 stay text. The form warns if the type of a column turns such a code into a number.
//
// A browser's text field cannot hold invalid UTF-8, mixed line endings or a lone carriage return. The form shows such a
// value with escapes, such as \xE4 and \r, so that the bytes that the user does not touch are preserved.
//
// If the selected database is dropped, the page waits for another choice. An open form or a session of the editor never
// continues in a new database of the same name.
package console
