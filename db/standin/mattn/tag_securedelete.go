//go:build sqlite_secure_delete || sqlite_secure_delete_fast

package sqlite3

func init() {
	options["SQLITE_SECURE_DELETE"] = option{origin: "the build tag sqlite_secure_delete or sqlite_secure_delete_fast"}
}
