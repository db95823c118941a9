package files

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// WritePart writes and syncs a part of the upload that is the generation. The part at offset 0 truncates the file
// first.
func (g Generation) WritePart(files wal.Files, offset int64, content []byte) error {
	flag := 0
	if offset == 0 {
		flag = os.O_CREATE | os.O_TRUNC
		if err := files.MkdirAll(g.Path()); err != nil {
			return err
		}
	}
	if err := durable.WriteAt(files, g.File(), flag, content, offset); err != nil || offset > 0 {
		return err
	}
	return errors.Join(files.SyncDir(g.Path()), files.SyncDir(g.Dir))
}

// SplitUpload moves the uploaded bytes, which follow the database in a snapshot of size bytes, to a separate file and
// returns their number. The header of the database contains its number of pages
// (sqlite.org/fileformat2.html#in_header_database_size).
func SplitUpload(g Generation, size int64) (uploaded int64, err error) {
	if err := g.CheckDir(); err != nil {
		return 0, err
	}
	file, err := os.OpenFile(g.File(), os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	var pages [4]byte
	if _, err := file.ReadAt(pages[:], pagesOffset); err != nil {
		return 0, err
	}
	database := int64(binary.BigEndian.Uint32(pages[:])) * sqlite.PageSize
	if database >= size {
		return 0, nil // validate rejects a database that is too short
	}
	if err := g.Upload().Begin(); err != nil {
		return 0, err
	}
	target, err := os.Create(g.Upload().File())
	if err != nil {
		return 0, err
	}
	offset := snapshot.Behind(database)
	uploaded, err = io.Copy(target, io.NewSectionReader(file, offset, size-offset))
	if err == nil {
		err = errors.Join(target.Sync(), wal.OS().SyncDir(g.Upload().Path()), file.Truncate(database))
	}
	return uploaded, errors.Join(err, target.Close())
}

// copyUpload copies the file of an upload, if there is one.
func copyUpload(source, target Generation) error {
	if _, err := os.Stat(source.File()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := target.Begin()
	if err == nil {
		err = durable.Create(source.File(), target.File())
	}
	if err == nil {
		err = errors.Join(SyncFile(wal.OS(), target.File()), wal.OS().SyncDir(target.Path()))
	}
	return err
}
