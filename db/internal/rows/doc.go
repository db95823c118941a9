// Package rows converts between structs and the tables with which nodes answer control verbs, so that both ends share
// one declaration of the columns.
//
// Each field has a tag with the name of its column, and options:
//
//	Lag      *uint64 `column:"lag"`                    // nil is NULL
//	Database string  `column:"database,null,optional"` // so is "", and earlier releases lack the column
//	Report   Report  `column:"report,json"`            // a text with the JSON of the field
//
// A field is a string, an integer, a float64, a bool (0 or 1), a []byte, or a pointer to one of these. An unsigned
// integer keeps its 64 bits. The fields of an embedded struct count as fields of the outer one.
//
// [Encode] writes the columns in the order of the fields. Released programs read them by position, so a new field is
// the last one. [Decode] goes by name and ignores unknown columns.
//
// The package is not meant for the results of SQL, whose types are not fixed.
package rows
