//go:build sqlite_foreign_keys

package sqlite3

func init() {
	options["SQLITE_DEFAULT_FOREIGN_KEYS"] = option{origin: "the build tag sqlite_foreign_keys"}
}
