package textfile

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"

	"github.com/rsqld/rsqld/db/userfile"
)

var windows1252 = userfile.Encoding{Name: "Windows-1252", Codec: charmap.Windows1252}

// aliases contains names from Python and Windows that no standard has.
var aliases = map[string]string{
	"latin-1": "latin1", "utf-8-sig": "utf-8", "utf16": "utf-16", "utf16le": "utf-16le", "utf16be": "utf-16be", "utf-16-le": "utf-16le",
	"utf-16-be": "utf-16be", "macroman": "macintosh", "mac-roman": "macintosh", "mac_roman": "macintosh", "cp932": "shift_jis",
}

// named returns the encoding with a name of the WHATWG or the IANA, or the zero value if the name is empty.
func named(name string) (userfile.Encoding, error) {
	if name == "" {
		return userfile.Encoding{}, nil
	}
	label := strings.ToLower(name)
	if alias, is := aliases[label]; is {
		label = alias
	}
	codec, err := htmlindex.Get(label)
	if err != nil {
		codec, err = ianaindex.IANA.Encoding(label)
	}
	if err != nil || codec == nil || codec == encoding.Replacement {
		return userfile.Encoding{}, fmt.Errorf("unknown encoding %q: use a name such as utf-8, utf-16, windows-1252, iso-8859-2, macintosh or shift_jis", name)
	}
	if standard, err := htmlindex.Name(codec); err == nil {
		for _, known := range []userfile.Encoding{userfile.UTF8, userfile.UTF16LE, userfile.UTF16BE, windows1252} {
			if strings.EqualFold(standard, known.Name) {
				return known, nil
			}
		}
	}
	return userfile.Encoding{Name: name, Codec: codec}, nil
}

func isUTF16(e userfile.Encoding) bool { return e == userfile.UTF16LE || e == userfile.UTF16BE }
