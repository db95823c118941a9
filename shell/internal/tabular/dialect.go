package tabular

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// sampleSize is the number of bytes from which the format and the dialect are detected. The scan verifies them in all records.
const sampleSize = 256 << 10

// fence begins the lines around a block of code in Markdown.
const fence = "```"

// dialect is the way in which a file writes separated values.
type dialect struct {
	separator byte
	cr        bool // CR alone ends a line too
	crlf      bool // the first line ends with CR LF
	spaced    bool // a space follows each separator; any number of spaces is one separator
	declared  bool // the first line is sep=
	fenced    bool // the values are in a block of Markdown
	unquoted  bool // quotation marks have no meaning
	lenient   bool // a quoted value may span lines although it is malformed
	escaped   bool // a backslash escapes a character

	skipped int64 // the records of --skip
	limit   int   // the maximum size of a record in bytes
}

// noSeparator is a byte that UTF-8 does not contain.
const noSeparator = 0xff

// aligned reports whether the values are separated by any number of spaces.
func (d dialect) aligned() bool { return d.separator == ' ' && d.spaced }

var (
	separators     = []byte{',', ';', '\t', '|'}
	separatorNames = map[byte]string{',': "commas", ';': "semicolons", '\t': "tabs", ' ': "spaces"}

	declaration = regexp.MustCompile(`^"?(?i:sep)=([^\r\n"])"?[,;\t]*(\r|\n|$)`)
	// beginsAsList matches one array of plain values, whose end may be beyond the sample.
	beginsAsList = regexp.MustCompile(`^\s*\[\s*("|[-\d][-+.,\deE\s]*\]?\s*$)`)
	beginsAsJSON = regexp.MustCompile("^\\s*((```|//|/\\*|#).*\\s+)*(\\{\\s*(\"|\\}\\s*(\\{|$))|\\[\\s*(\\{|\\[|\\]\\s*$))")
)

func separatorName(separator byte) string {
	if name, known := separatorNames[separator]; known {
		return name
	}
	return fmt.Sprintf("%q", string([]byte{separator}))
}

// detectFormat returns the format of a file that begins with sample.
func (o *Options) detectFormat(sample []byte) Format {
	switch extension, begin := o.extension(), bytes.TrimSpace(sample); {
	case o.Format != 0:
		return o.Format
	case o.Path != "" || o.ByColumns || extension == ".jsonl" || extension == ".ndjson":
		return JSON
	case o.Separator != "" && len(o.Table) == 1 || o.OneColumn:
		return Separated // the user loads lines as texts
	case extension == ".json" && (len(begin) == 0 || begin[0] == '[' || begin[0] == '{'):
		return JSON
	case o.Separator == "" && o.usualSeparator() == ',' && beginsAsJSON.Match(sample):
		return JSON
	case o.Separator == "" && extension == "" && len(o.Table) == 0 && beginsAsList.Match(sample):
		return JSON
	}
	return Separated
}

// usualSeparator returns the separator that the name of the file suggests.
func (o *Options) usualSeparator() byte {
	if extension := o.extension(); extension == ".tsv" || extension == ".tab" {
		return '\t'
	}
	return ','
}

// detectDialect returns the dialect of separated values that begin with sample.
func (o *Options) detectDialect(sample []byte) (d dialect, err error) {
	d = dialect{
		cr: endsLinesWithCR(sample), fenced: bytes.HasPrefix(sample, []byte(fence)),
		skipped: o.Skip, limit: o.recordLimit(),
		unquoted: o.Quotes == No, lenient: o.Quotes == Yes, escaped: o.Backslash == Yes,
	}
	line, _, _ := bytes.Cut(sample, []byte("\n"))
	d.crlf = bytes.HasSuffix(line, []byte("\r"))
	switch n := len(o.Separator); {
	case o.OneColumn:
		d.separator = noSeparator
		return d, nil
	case n > 1:
		return d, fmt.Errorf("the separator %q has %d bytes, but values in a file must be separated by one", o.Separator, n)
	case strings.ContainsAny(o.Separator, "\"\r\n"):
		return d, fmt.Errorf("%q cannot separate the values in a file", o.Separator)
	case n == 1:
		d.separator = o.Separator[0]
	}
	if found := declaration.FindSubmatch(sample); found != nil && len(found[1]) == 1 {
		if d.declared = true; d.separator == 0 {
			d.separator = found[1][0]
		}
	}
	if d.separator != 0 {
		return o.try(sample, d).dialect, nil
	}
	var trials []trial
	for _, d.separator = range separators {
		trials = append(trials, o.try(sample, d))
	}
	o.retryUnquoted(sample, trials)
	o.dropPadding(trials)
	splits := func(t trial) bool { return t.plausible() || t.mayBeTable() }
	if !slices.ContainsFunc(trials, splits) && len(o.Table) != 1 {
		d.separator = ' '
		if spaces := o.try(sample, d); spaces.hasColumns() {
			return spaces.dialect, o.checkSpaces(spaces, trials[0])
		}
	}
	return o.choose(trials)
}

// endsLinesWithCR reports whether the first line end outside of quotation marks is CR alone.
func endsLinesWithCR(sample []byte) bool {
	quoted := false
	for i, b := range sample {
		switch {
		case b == '"':
			quoted = !quoted
		case !quoted && (b == '\n' || b == '\r'):
			return b == '\r' && !bytes.HasPrefix(bytes.TrimLeft(sample[i:], "\r"), []byte("\n"))
		}
	}
	return bytes.IndexByte(sample, '\n') < 0 && bytes.IndexByte(sample, '\r') >= 0
}
