package repl

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/shell/internal/tabular"
)

const importUsage = "[OPTIONS] FILE TABLE"

func importCommands() []Command {
	return []Command{{
		".import", importUsage,
		"load a file into a table; FILE is CSV or JSON, and - is standard input. The format, the header and " +
			"the types of a new table are detected, and --dry-run only shows them",
		2, -1, dotImport,
	}}
}

// importOptions follows the description in the help of .import.
const importOptions = `
  --dry-run               show what was detected, and change nothing
  --encoding NAME         the encoding if it is not UTF-8, such as windows-1252
  --csv, --tabs           commas or tabs separate the values
  --separator C           the byte C separates the values
  --one-column            each line is one value
  --[no-]quotes           quotation marks enclose values
  --[no-]backslash        a backslash escapes a character, and \N is NULL
  --[no-]header           the first line has the names of the columns
  --[no-]row-names        the header leaves out the first column
  --skip N, --footer N    leave out the first or the last N records
  --ignore-extra          drop the values for which there is no column
  --json, --jsonl         the file is JSON
  --path PATH             where the rows are in JSON, such as result.records
  --key NAME              the column for the keys of a JSON object
  --by-columns            the members of the JSON object are columns
  --type NAME=TYPE        the type of a column, such as zip=TEXT
  --text                  keep all other values as they are written
  --decimal point|comma   the decimal separator
  --null TEXT             read this text as NULL
  --empty null|text       what an empty value without quotation marks is
`

// importOrder contains the arguments of .import.
type importOrder struct {
	tabular.Options
	path, table, encoding string
	// formatSeparator is the separator of --csv or --tabs.
	formatSeparator string
	dryRun          bool
}

var importFlags = []string{
	"--csv", "--tabs", "--separator", "--json", "--jsonl", "--encoding", "--header", "--no-header", "--skip", "--footer",
	"--decimal", "--null", "--text", "--ignore-extra", "--one-column", "--quotes", "--no-quotes", "--backslash",
	"--no-backslash", "--row-names", "--no-row-names", "--empty", "--type", "--path", "--key", "--by-columns",
	"--dry-run",
}

// importType matches the value of --type.
var importType = regexp.MustCompile(`^(?s)(.+)=\s*(?i:(TEXT|INTEGER|REAL|NUMERIC|BLOB|F32_BLOB\(\d{1,5}\)))$`)

// importValues describes the values of the flags that have one.
var importValues = map[string]string{
	"--separator": "a character", "--encoding": "the name of an encoding", "--skip": "a number of lines",
	"--footer": "a number of lines", "--decimal": "point or comma", "--null": "a text", "--empty": "null or text",
	"--type": "NAME=TYPE with TEXT, INTEGER, REAL, NUMERIC, BLOB or F32_BLOB(N)",
	"--path": "a path such as result.records",
	"--key":  "the name of a column",
}

// parseImport parses the arguments of .import. separator is the setting of .separator.
func parseImport(args []string, separator string) (order importOrder, err error) {
	rest, err := parseOptions(args, importFlags, importValues, order.set)
	if len(rest) != 2 {
		return order, cmp.Or(err, fmt.Errorf("usage: .import %s", importUsage))
	}
	order.path, order.Name, order.table = rest[0], rest[0], rest[1]
	if order.path == userfile.StdinName {
		order.Name = "stdin"
	}
	order.Separator = cmp.Or(order.Separator, separator, order.formatSeparator)
	return order, nil
}

// set applies a flag and reports whether its value is valid.
func (o *importOrder) set(flag, value string) (valid bool) {
	switch flag {
	case "--csv":
		o.Format, o.formatSeparator = tabular.Separated, ","
	case "--tabs":
		o.Format, o.formatSeparator = tabular.Separated, "\t"
	case "--separator":
		o.Format, o.Separator = tabular.Separated, strings.Replace(value, `\t`, "\t", 1)
		return value != ""
	case "--json", "--jsonl":
		o.Format = tabular.JSON
	case "--encoding":
		o.encoding = value
	case "--header":
		o.Header = tabular.WithHeader
	case "--no-header":
		o.Header = tabular.WithoutHeader
	case "--skip", "--footer":
		n, err := strconv.ParseInt(value, 10, 64)
		if flag == "--skip" {
			o.Skip = n
		} else {
			o.Footer = &n
		}
		return err == nil && n >= 0
	case "--decimal":
		o.Decimal = map[string]byte{"point": '.', ".": '.', "comma": ',', ",": ','}[value]
		return o.Decimal != 0
	case "--null":
		o.Null = append(o.Null, value)
	case "--text":
		o.Text = true
	case "--ignore-extra":
		o.IgnoreExtra = true
	case "--dry-run":
		o.dryRun = true
	default:
		return o.setSyntax(flag, value)
	}
	return true
}

// setSyntax is like set, for the flags that tell how values are written and where they are.
func (o *importOrder) setSyntax(flag, value string) (valid bool) {
	choice := tabular.Yes
	if strings.HasPrefix(flag, "--no-") {
		choice = tabular.No
	}
	switch flag {
	case "--one-column":
		o.Format, o.OneColumn = tabular.Separated, true
	case "--quotes", "--no-quotes":
		o.Quotes = choice
	case "--backslash", "--no-backslash":
		o.Backslash = choice
	case "--row-names", "--no-row-names":
		o.RowNames = choice
	case "--empty":
		o.EmptyIsNull = map[string]tabular.Choice{"null": tabular.Yes, "text": tabular.No}[strings.ToLower(value)]
		return o.EmptyIsNull != 0
	case "--type":
		found := importType.FindStringSubmatch(value)
		if found == nil {
			return false
		}
		o.Types = append(o.Types, tabular.Column{Name: found[1], Type: strings.ToUpper(found[2])})
	case "--path":
		o.Path = value
		return value != ""
	case "--key":
		o.Key = value
		return value != ""
	case "--by-columns":
		o.ByColumns = true
	}
	return true
}
