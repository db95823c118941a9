//go:build rsqld_like_text_only

package sqlite3

func init() {
	options["SQLITE_LIKE_DOESNT_MATCH_BLOBS"] = option{origin: "the build tag rsqld_like_text_only"}
}
