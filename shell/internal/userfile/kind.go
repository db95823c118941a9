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

var (
	gzipped = Kind{"compressed twice with gzip", "decompress it once with gunzip"}
	marked  = Kind{name: "UTF-8 text with a byte order mark"}
	utf16   = Kind{"text in UTF-16", "save it as UTF-8, or convert it with `iconv -f UTF-16 -t UTF-8`"}
)

const byteOrderMark = "\xef\xbb\xbf"

// signatures contains the first bytes of each kind. None is the beginning of another.
var signatures = map[string]Kind{
	"SQLite format 3\x00": SQLite,
	"\x1f\x8b":            gzipped,
	byteOrderMark:         marked,
	"\xff\xfe":            utf16,
	"\xfe\xff":            utf16,
	"PK\x03\x04":          {"a ZIP archive or a spreadsheet (xlsx, ods)", "unpack it, or save the sheet as CSV and use .import"},
	"\xd0\xcf\x11\xe0":    {"an Office document (xls)", "save the sheet as CSV and use .import"},
	"\x28\xb5\x2f\xfd":    {"compressed with zstd", "decompress it with `zstd -dc`, and use - to read the pipe"},
	"\xfd7zXZ\x00":        {"compressed with xz", "decompress it with `xz -dc`, and use - to read the pipe"},
	"BZh91AY&SY":          {"compressed with bzip2", "decompress it with `bzip2 -dc`, and use - to read the pipe"},
	"PGDMP\x01":           {"an archive of pg_dump", "export its tables as CSV and use .import"},
}

// Refusal returns the error for a file of this kind that a command cannot use. k must not be Plain.
func (k Kind) Refusal() error { return fmt.Errorf("the file is %s: %s", k.name, k.advice) }

// recognize returns the kind of the unread bytes. It waits for another byte only while they are the beginning of a signature.
func recognize(r *bufio.Reader) (Kind, error) {
	for n := 1; ; n++ {
		begin, err := r.Peek(n)
		if err == io.EOF {
			return Plain, nil
		}
		if err != nil {
			return Plain, err
		}
		if kind, found := signatures[string(begin)]; found {
			return kind, nil
		}
		possible := false
		for signature := range signatures {
			possible = possible || strings.HasPrefix(signature, string(begin))
		}
		if !possible {
			return Plain, nil
		}
	}
}
