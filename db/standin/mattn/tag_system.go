//go:build libsqlite3

package sqlite3

func init() { options["USE_LIBSQLITE3"] = option{origin: "the build tag libsqlite3"} }
