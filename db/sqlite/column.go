package sqlite

import (
	"unsafe"

	lib "modernc.org/sqlite/lib"
)

// Columns are counted from 0. Their values are valid after a Step that returned a row. A column number out of range
// reads as NULL.

// ColumnCount returns the number of result columns, which is 0 for a statement without a result.
func (s *Stmt) ColumnCount() int { return int(s.c.lib.ColumnCount(s.c.tls, s.handle)) }

// ColumnName returns the name of result column i. Without an AS clause, SQLite chooses it.
func (s *Stmt) ColumnName(i int) string {
	return goString(s.c.lib.ColumnName(s.c.tls, s.handle, int32(i)))
}

// ColumnDeclType returns the declared type of the table column from which result column i is taken, or "" for an
// expression.
func (s *Stmt) ColumnDeclType(i int) string {
	return goString(s.c.lib.ColumnDecltype(s.c.tls, s.handle, int32(i)))
}

// value returns the value of column i in SQLite's memory, or nil if there is none. The methods below read common values
// directly and call SQLite only for the others, which makes a scan about 15 % faster.
func (s *Stmt) value(i int) *lib.TMem {
	if s.handle == 0 {
		return nil
	}
	row := *s.c.lib.ResultRow.of(s.handle)
	if row == 0 || uint(i) >= uint(*s.c.lib.NResultColumns.of(s.handle)) {
		return nil
	}
	return at[lib.TMem](row + uintptr(i)*unsafe.Sizeof(lib.TMem{}))
}

// RowBytes returns the size of the texts and blobs that the current row has in memory.
func (s *Stmt) RowBytes() (size int) {
	first := s.value(0)
	if first == nil {
		return 0
	}
	values := unsafe.Slice(first, *s.c.lib.NResultColumns.of(s.handle))
	for i := range values {
		if flags := values[i].Fflags; flags&(lib.MEM_Str|lib.MEM_Blob) != 0 && flags&lib.MEM_Null == 0 {
			size += int(values[i].Fn)
		}
	}
	return size
}

// ColumnType returns the storage class of the value.
func (s *Stmt) ColumnType(i int) Type {
	if v := s.value(i); v != nil {
		switch flags := v.Fflags; {
		case flags&lib.MEM_Null != 0:
			return Null
		case flags&lib.MEM_Int != 0:
			return Integer
		case flags&(lib.MEM_Real|lib.MEM_IntReal) != 0:
			return Float
		case flags&lib.MEM_Str != 0:
			return Text
		}
	}
	return Type(s.c.lib.ColumnType(s.c.tls, s.handle, int32(i)))
}

// ColumnInt64 returns the value, converted to an integer by SQLite's rules.
func (s *Stmt) ColumnInt64(i int) int64 {
	if v := s.value(i); v != nil && v.Fflags&lib.MEM_Int != 0 {
		return *at[int64](uintptr(unsafe.Pointer(&v.Fu)))
	}
	return s.c.lib.ColumnInt64(s.c.tls, s.handle, int32(i))
}

// ColumnFloat64 returns the value, converted to a floating-point number by SQLite's rules.
func (s *Stmt) ColumnFloat64(i int) float64 {
	if v := s.value(i); v != nil && v.Fflags&lib.MEM_Real != 0 {
		return *at[float64](uintptr(unsafe.Pointer(&v.Fu)))
	}
	return s.c.lib.ColumnDouble(s.c.tls, s.handle, int32(i))
}

// ColumnRaw returns the bytes of a text or blob in SQLite's memory, without a copy. The caller must not modify them.
// They are valid until the next Step, Reset or Release. A number is converted to text. The result is nil only for NULL.
func (s *Stmt) ColumnRaw(i int) []byte {
	if v := s.value(i); v != nil && v.Fflags&(lib.MEM_Str|lib.MEM_Blob) != 0 && v.Fflags&lib.MEM_Zero == 0 &&
		v.Fenc == lib.SQLITE_UTF8 && v.Fz != 0 {
		return view(v.Fz, int(v.Fn))
	}
	tls, n := s.c.tls, int32(i)
	var p uintptr
	switch s.ColumnType(i) {
	case Null:
		return nil
	case Blob:
		p = s.c.lib.ColumnBlob(tls, s.handle, n)
	default:
		p = s.c.lib.ColumnText(tls, s.handle, n)
	}
	if p == 0 {
		return []byte{}
	}
	return view(p, int(s.c.lib.ColumnBytes(tls, s.handle, n)))
}

// ColumnBytes appends the bytes of ColumnRaw to dst.
func (s *Stmt) ColumnBytes(i int, dst []byte) []byte { return append(dst, s.ColumnRaw(i)...) }

// ColumnText returns a copy of ColumnRaw as a string.
func (s *Stmt) ColumnText(i int) string { return string(s.ColumnRaw(i)) }

// Column returns the value of column i. Its Bytes are those of ColumnRaw.
func (s *Stmt) Column(i int) Value {
	v := Value{Type: s.ColumnType(i)}
	switch v.Type {
	case Integer:
		v.Int = s.ColumnInt64(i)
	case Float:
		v.Float = s.ColumnFloat64(i)
	case Text, Blob:
		v.Bytes = s.ColumnRaw(i)
	}
	return v
}
