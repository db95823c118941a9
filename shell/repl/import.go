package repl

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/dump"
)

// Limits of one INSERT of an import. Each INSERT is one log entry and is atomic.
const (
	importRows   = 500
	importBytes  = 256 << 10
	importParams = 30_000 // SQLite allows 32,766 in one statement
)

// batchFull reports whether an INSERT with a number of rows and bytes has no room for another row.
func batchFull(rows, size, columns int) bool {
	return rows >= importRows || size >= importBytes || (rows+1)*columns > importParams
}

// importWarnings is the maximum number of printed warnings. Further ones are counted.
const importWarnings = 10

func importCommands() []Command {
	return []Command{{
		".import", "[--csv|--tabs|--jsonl] [--skip N] FILE TABLE",
		"load a file into a table; the file may be gzipped. If TABLE does not exist, the header line defines its columns",
		2, -1, dotImport,
	}}
}

// importOrder contains the arguments of .import.
type importOrder struct {
	format      string // "csv", "tabs" or "jsonl"
	skip        int64  // records to skip at the beginning
	path, table string
}

var importFlags = []string{"--csv", "--tabs", "--jsonl", "--skip"}

func parseImport(args []string) (order importOrder, err error) {
	var rest []string
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") || args[i] == "-" {
			rest = append(rest, args[i])
			continue
		}
		flag, value, valued := strings.Cut("--"+strings.TrimLeft(args[i], "-"), "=")
		if flag != "--skip" {
			if err := oneOf("option", flag, importFlags); err != nil {
				return order, err
			}
			order.format = flag[2:]
			continue
		}
		if !valued {
			if i++; i == len(args) {
				return order, errors.New("--skip requires a number of lines")
			}
			value = args[i]
		}
		if order.skip, err = strconv.ParseInt(value, 10, 64); err != nil || order.skip < 0 {
			return order, fmt.Errorf("--skip %q is not a number of lines", value)
		}
	}
	if len(rest) != 2 {
		return order, fmt.Errorf("usage: .import %s", importCommands()[0].Usage)
	}
	order.path, order.table = rest[0], rest[1]
	if order.format == "" {
		order.format = formatOf(order.path)
	}
	return order, nil
}

// formatOf returns the format that matches the name of a file. The default is csv.
func formatOf(path string) string {
	switch strings.ToLower(filepath.Ext(strings.TrimSuffix(path, ".gz"))) {
	case ".tsv", ".tab":
		return "tabs"
	case ".jsonl", ".ndjson":
		return "jsonl"
	}
	return "csv"
}

func dotImport(ctx context.Context, s *Shell, args []string) error {
	order, err := parseImport(args)
	if err != nil {
		return err
	}
	file, err := os.Open(order.path)
	if err != nil {
		return fmt.Errorf("reading the file to import: %w", err)
	}
	defer file.Close()
	stat, err := file.Stat()
	if err != nil {
		return fmt.Errorf("reading the file to import: %w", err)
	}
	bytes := &countingReader{Reader: file}
	text, err := gunzipped(bytes)
	if err != nil {
		return fmt.Errorf("reading %s: %w", order.path, err)
	}
	m := &importer{importOrder: order, shell: s, bytes: bytes}
	m.progress = newProgress(s.Stderr, s.Live, s.Now, "importing "+order.table, stat.Size())
	return m.run(ctx, text)
}

// countingReader counts the bytes read from a file, before they are decompressed.
type countingReader struct {
	io.Reader
	n atomic.Int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.n.Add(int64(n))
	return n, err
}

// gunzipped returns a reader that decompresses r if it begins like a gzip file.
func gunzipped(r io.Reader) (io.Reader, error) {
	buffered := bufio.NewReaderSize(r, 64<<10)
	if magic, err := buffered.Peek(2); err != nil || string(magic) != "\x1f\x8b" {
		return buffered, nil // a shorter file is text; the next read returns other errors
	}
	return gzip.NewReader(buffered)
}

// position is the place of a record in the file.
type position struct {
	line   int
	record int64 // from 1, including the header and skipped records
}

// importer loads one file. It keeps one batch and one record in memory. It sends the rows in the order of the file,
// each batch as one INSERT, so the table always contains the beginning of the file.
type importer struct {
	importOrder
	shell    *Shell
	bytes    *countingReader
	progress *progress

	read    func() (values []any, line int, err error) // returns the next record
	columns []string
	at      position // of the current record

	args []any // values of the batch, row by row
	rows []position
	size int // bytes in args

	loaded   int64
	done     int64 // last loaded record, or last record that was skipped before the first row
	warnings int
	doubtful []position // rows of an INSERT whose outcome is unknown
	undone   bool       // an INSERT has ended the user's transaction, and with it all loaded rows
}

func (m *importer) run(ctx context.Context, text io.Reader) error {
	err := m.prepare(ctx, text)
	if err == nil {
		err = m.load(ctx)
	}
	m.progress.clear()
	if m.warnings > importWarnings {
		fmt.Fprintf(m.shell.Stderr, "%d more warnings of this kind\n", m.warnings-importWarnings)
	}
	m.reportLoaded(err)
	return err
}

// reportLoaded prints which rows the table contains, and where to continue after a failure.
func (m *importer) reportLoaded(failure error) {
	if m.undone {
		fmt.Fprintf(m.shell.Stderr, "nothing of %s was loaded: the transaction was rolled back\n", m.path)
		return
	}
	if m.columns != nil {
		m.progress.close("imported", m.loaded, "into "+m.table)
	}
	switch {
	case m.doubtful != nil:
		m.shell.unknown = true
		last := m.doubtful[len(m.doubtful)-1]
		fmt.Fprintf(m.shell.Stderr, "the next %s of %s, up to line %d, may have been loaded too: if so, continue with --skip %d, otherwise with --skip %d\n",
			counted(len(m.doubtful), "row"), m.path, last.line, last.record, m.done)
	case failure != nil && m.loaded > 0:
		fmt.Fprintf(m.shell.Stderr, "the rest of %s was not loaded: continue with --skip %d\n", m.path, m.done)
	}
}

// prepare opens the reader of the format, skips records, and reads the columns of the table or creates it.
func (m *importer) prepare(ctx context.Context, text io.Reader) (err error) {
	var objects *jsonReader
	switch m.format {
	case "jsonl":
		objects = newJSONReader(text)
		m.read = objects.read
	default:
		separator := map[string]byte{"csv": ',', "tabs": '\t'}[m.format]
		switch set := m.shell.separator; {
		case len(set) == 1:
			separator = set[0]
		case len(set) > 1:
			return fmt.Errorf("the separator %q has %d bytes, but values in a file must be separated by one", set, len(set))
		}
		m.read = newCSVReader(text, separator, m.warn).read
	}
	if err := m.skipRecords(objects); err != nil {
		return err
	}
	columns, err := m.tableColumns(ctx)
	if err != nil {
		return fmt.Errorf("reading the columns of table %s: %w", m.table, err)
	}
	switch {
	case objects != nil:
		return m.prepareObjects(ctx, objects, columns)
	case len(columns) > 0:
		m.columns = columns
		return nil
	default:
		return m.prepareHeader(ctx)
	}
}

// skipRecords skips the number of records given by --skip.
func (m *importer) skipRecords(objects *jsonReader) error {
	for range m.skip {
		var line int
		var err error
		if objects != nil {
			_, _, line, err = objects.object()
		} else {
			_, line, err = m.read()
		}
		if err == io.EOF {
			return nil
		}
		if err := m.advance(line, err); err != nil {
			return err
		}
	}
	m.done = m.at.record
	return nil
}

// advance moves to the next record, which begins at a line. It returns the error of its reader with that line.
func (m *importer) advance(line int, err error) error {
	m.at = position{line, m.at.record + 1}
	if err != nil {
		return m.failure(m.at, err)
	}
	return nil
}

// tableColumns returns the columns of the table that accept values, or none if the table does not exist. It reads at
// level strong because the following writes depend on the result.
func (m *importer) tableColumns(ctx context.Context) (columns []string, err error) {
	err = m.shell.query(ctx, "strong", func(row []any) { columns = append(columns, plainText(row[0], "")) },
		"SELECT name FROM pragma_table_info(?1)", m.table)
	return columns, err
}

// prepareHeader creates the table from the header line. Its columns have type TEXT, so that values such as 007 do not
// change.
func (m *importer) prepareHeader(ctx context.Context) error {
	header, line, err := m.read()
	if err == io.EOF {
		return fmt.Errorf("%s has no header line to create table %s from", m.path, m.table)
	}
	if err := m.advance(line, err); err != nil {
		return err
	}
	m.done = m.at.record
	names := make([]string, len(header))
	for i, name := range header {
		names[i] = name.(string)
	}
	columns, renamed := columnNames(names)
	if len(names) == 1 && strings.ContainsAny(names[0], ";\t|") {
		m.warn(line, `the header line has one column; .separator ";" sets another separator`)
	}
	if len(renamed) > 0 {
		fmt.Fprintf(m.shell.Stderr, "columns renamed: %s\n", visibleText(strings.Join(renamed, ", "), ""))
	}
	return m.create(ctx, columns, " TEXT")
}

// prepareObjects creates the table from the first object if it does not exist. Its columns have no type, so that every
// value keeps its JSON type.
func (m *importer) prepareObjects(ctx context.Context, objects *jsonReader, columns []string) error {
	names, values, line, err := objects.object()
	if err == io.EOF {
		return fmt.Errorf("%s contains no object", m.path)
	}
	if err := m.advance(line, err); err != nil {
		return err
	}
	if len(columns) == 0 {
		if len(names) == 0 {
			return m.failure(m.at, errors.New("cannot create a table from an object without members"))
		}
		if err := m.create(ctx, names, ""); err != nil {
			return err
		}
		columns = names
	}
	m.columns = columns
	objects.setColumns(columns)
	first, err := objects.arrange(names, values)
	if err != nil {
		return m.failure(m.at, err)
	}
	m.add(first)
	return nil
}

func (m *importer) create(ctx context.Context, columns []string, kind string) error {
	defined := make([]string, len(columns))
	for i, column := range columns {
		defined[i] = quoteName(column) + kind
	}
	sql := fmt.Sprintf("CREATE TABLE %s(%s)", quoteName(m.table), strings.Join(defined, ", "))
	m.shell.schema.stale = true
	if err := m.shell.write(ctx, sql, nil); err != nil {
		return fmt.Errorf("creating table %s: %w", m.table, err)
	}
	m.columns = columns
	return nil
}

// columnNames converts the names of a header line to column names, as sqlite3 does: an empty name becomes ?, and equal
// names get numbers.
func columnNames(header []string) (columns, renamed []string) {
	count, seen := map[string]int{}, map[string]int{}
	for i, name := range header {
		if name == "" {
			header[i] = "?"
		}
		count[strings.ToLower(header[i])]++
	}
	columns = slices.Clone(header)
	for i, name := range header {
		lower := strings.ToLower(name)
		if count[lower] < 2 {
			continue
		}
		mark := "_"
		seen[lower]++
		for columns[i] = fmt.Sprint(name, mark, seen[lower]); count[strings.ToLower(columns[i])] > 0; mark += "_" {
			columns[i] = fmt.Sprint(name, mark+"_", seen[lower])
		}
		renamed = append(renamed, fmt.Sprintf("%q to %q", name, columns[i]))
	}
	return columns, renamed
}

// load reads the remaining records and sends them in batches.
func (m *importer) load(ctx context.Context) error {
	for {
		values, line, err := m.read()
		if err == io.EOF {
			return m.flush(ctx)
		}
		if err := m.advance(line, err); err != nil {
			return cmp.Or(m.flush(ctx), err) // the rows before the invalid record are loaded
		}
		if row, ok := m.fit(values); ok {
			m.add(row)
		}
		if batchFull(len(m.rows), m.size, len(m.columns)) {
			if err := m.flush(ctx); err != nil {
				return err
			}
			m.progress.update(m.bytes.n.Load(), m.loaded)
		}
	}
}

// fit adjusts the number of values in a row to the columns of the table, as sqlite3 does. It skips an empty line unless
// the table has a single column.
func (m *importer) fit(values []any) ([]any, bool) {
	n := len(m.columns)
	switch {
	case len(values) == n:
		if m.at.record == 1 && m.isHeader(values) {
			m.warn(m.at.line, "the line contains the column names and is loaded as data; use --skip 1 to skip it")
		}
	case len(values) == 1 && values[0] == "":
		m.warn(m.at.line, "skipped an empty line")
		return nil, false
	case len(values) < n:
		m.warn(m.at.line, fmt.Sprintf("expected %d columns but found %d - filling the rest with NULL", n, len(values)))
		for len(values) < n {
			values = append(values, nil)
		}
	default:
		m.warn(m.at.line, fmt.Sprintf("expected %d columns but found %d - extras ignored", n, len(values)))
		values = values[:n]
	}
	return values, true
}

func (m *importer) isHeader(values []any) bool {
	for i, v := range values {
		if name, ok := v.(string); !ok || !strings.EqualFold(name, m.columns[i]) {
			return false
		}
	}
	return true
}

func (m *importer) add(values []any) {
	m.args = append(m.args, values...)
	m.rows = append(m.rows, m.at)
	for _, v := range values {
		m.size += 8
		if text, ok := v.(string); ok {
			m.size += len(text)
		}
	}
}

func (m *importer) flush(ctx context.Context) error {
	if len(m.rows) == 0 {
		return nil
	}
	err := m.insert(ctx, m.args, m.rows)
	clear(m.args)
	m.args, m.rows, m.size = m.args[:0], m.rows[:0], 0
	return err
}

// insert sends rows as one INSERT. If the cluster refuses it because of its content, insert sends each half separately,
// until all rows before the invalid one are loaded.
func (m *importer) insert(ctx context.Context, args []any, rows []position) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	before := m.shell.Client.Transaction()
	err := m.shell.write(ctx, m.insertSQL(len(rows)), args)
	if err == nil {
		m.loaded += int64(len(rows))
		m.done = rows[len(rows)-1].record
		return nil
	}
	if errors.Is(err, driver.ErrOutcomeUnknown) {
		m.doubtful = slices.Clone(rows)
	}
	m.undone = before != driver.TxNone && m.shell.Client.Transaction() != driver.TxOpen
	refused, is := errors.AsType[*driver.Error](err)
	if !is || m.undone || refused.Class != driver.ClassSQL && refused.Class != driver.ClassTooLarge || len(rows) == 1 {
		return m.failure(rows[0], err)
	}
	half := len(rows) / 2
	if err := m.insert(ctx, args[:half*len(m.columns)], rows[:half]); err != nil {
		return err
	}
	return m.insert(ctx, args[half*len(m.columns):], rows[half:])
}

// insertSQL returns the INSERT for n rows. All full batches have the same text, so that nodes can use a prepared
// statement.
func (m *importer) insertSQL(n int) string {
	table := dump.Table{Name: m.table}
	for _, column := range m.columns {
		table.Columns = append(table.Columns, quoteName(column))
	}
	return table.Insert(n)
}

// failure adds the file and the line to an error.
func (m *importer) failure(at position, err error) error {
	return fmt.Errorf("%s:%d: %w", m.path, at.line, err)
}

func (m *importer) warn(line int, message string) {
	if m.warnings++; m.warnings <= importWarnings {
		m.progress.clear()
		fmt.Fprintf(m.shell.Stderr, "%s:%d: %s\n", m.path, line, visibleText(message, ""))
	}
}
