// Package console, which is for rsqld's own use, contains the web console: a page that shows the live state of a
// cluster, an SQL editor and the rows of tables. A program that embeds a node passes [Handler] to package httpapi.
//
// The page consists of the files in the directory page: one HTML document, style sheets and ES modules, which browsers load
// without a build step. It contains no data. It reads the state of the cluster from /v1/watch and executes SQL through the
// protocol of libSQL clients, both with the token of a user. Package httpapi serves them.
//
// `make test-page` checks all modules with TypeScript. Those that begin with @ts-check have their types in comments,
// and pass its strict checks.
package console
