//go:build sqlite_icu || icu

package sqlite3

func init() { options["SQLITE_ENABLE_ICU"] = option{origin: "the build tag sqlite_icu or icu"} }
