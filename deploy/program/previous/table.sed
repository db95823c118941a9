# Makes table.go from the table of the newest SQLite.
s/^package sqlite$/package previous/
s|^	"reflect"$|&\n\n	//lint:ignore ST1001 This file is generated from one of package sqlite, and uses its names.\n	. "github.com/rsqld/rsqld/db/sqlite"|
s|modernc.org/sqlite/lib|rsqld.invalid/sqlite/previous/lib|
s/\<newest\>/previous/g
