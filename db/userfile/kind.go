package userfile

import (
	"bufio"
	"fmt"
	"io"
	"strings"
)

// Kind is a format that can be recognized by its first bytes.
type Kind struct {
	name   string // completes "the file is"
	advice string
}

// The kinds that callers distinguish. Plain is all that is not recognized, including text.
var (
	Plain  = Kind{}
	SQLite = Kind{"a SQLite database", "load it with `rsqld restore`, or open a copy with `rsqld FILE`"}
)

var gzipped = Kind{"compressed twice with gzip", "decompress it once with gunzip"}

// signatures contains the first bytes of each kind.
var signatures = map[string]Kind{
	"SQLite format 3\x00": SQLite,
	"\x1f\x8b":            gzipped,
	"PK\x03\x04":          {"a ZIP archive or a spreadsheet (xlsx, ods)", "unpack it, or save the sheet as CSV and use .import"},
	"\xd0\xcf\x11\xe0":    {"an Office document (xls)", "save the sheet as CSV and use .import"},
	"\x28\xb5\x2f\xfd":    {"compressed with zstd", "decompress it with `zstd -dc`, and use - to read the pipe"},
	"\xfd7zXZ\x00":        {"compressed with xz", "decompress it with `xz -dc`, and use - to read the pipe"},
	"7z\xbc\xaf":          {"a 7z archive", "unpack it"},
	"PAR1\x15":            {"in the format Parquet", "export it as CSV or JSON and use .import"},
	"%PDF-1.":             {"a PDF document", "export the data from its source as CSV and use .import"},
	"{\\rtf1":             {"formatted text (RTF)", "save it as plain text"},
	"BZh91AY&SY":          {"compressed with bzip2", "decompress it with `bzip2 -dc`, and use - to read the pipe"},
	"PGDMP\x01":           {"an archive of pg_dump", "export its tables as CSV and use .import"},
}

// Refusal returns the error for a file of this kind that a command cannot use. k must not be Plain.
func (k Kind) Refusal() error { return refusal(k) }

type refusal Kind

func (r refusal) Error() string { return fmt.Sprintf("the file is %s: %s", r.name, r.advice) }

// recognize returns the longest key of known with which the unread bytes begin, or "". It waits for another byte only while they
// are the beginning of a key.
func recognize[T any](r *bufio.Reader, known map[string]T) (found string, err error) {
	for n, possible := 1, true; possible; n++ {
		begin, err := r.Peek(n)
		if err == io.EOF {
			break
		}
		if err != nil {
			return "", err
		}
		possible = false
		for key := range known {
			if key == string(begin) {
				found = key
			} else if strings.HasPrefix(key, string(begin)) {
				possible = true
			}
		}
	}
	return found, nil
}
