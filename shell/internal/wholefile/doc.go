// Package wholefile writes a user's file so that it appears under its name only when it is complete and durable.
//
// Until then it has a temporary name in the same directory. The package replaces only regular files. It never leaves a
// file beside the -wal or -journal file of an earlier SQLite database.
//
// [MakePrivate] protects a file that the shell has opened for the output of a secret.
package wholefile
