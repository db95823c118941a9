package engine

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// The log distributes a file that will replace the database, in parts. The uploaded bytes depend only on the applied
// index:
//
//	_rsqld_upload               identity of the file and number of uploaded bytes
//	<dir>/<n+2>/main.sqlite     the uploaded bytes, while generation n is the current one
//
// A part is synced before the commit of the transaction that counts it. Therefore, after a crash, the file contains at
// least the counted bytes. If a part is applied again, it writes the same bytes. Snapshots contain the file. A Restore
// makes it the current database.

// ErrUploading rejects a part of a file during the upload of another file.
var ErrUploading = errors.New("another restore is under way")

// ErrNoUpload rejects a restore of a file that is not completely uploaded.
var ErrNoUpload = errors.New("the file of the restore is not here, or not all of it")

// Upload describes the uploaded file. The zero Upload means that there is none.
type Upload struct {
	// First is the index of the entry with its first part. It identifies the Upload.
	First raft.Index
	// SHA256 and Size are those of the whole file, as declared by the client.
	SHA256 [sha256.Size]byte
	Size   int64
	// Have is the number of uploaded bytes.
	Have int64
}

// Whole reports whether the upload is complete.
func (u *Upload) Whole() bool { return u.First != 0 && u.Have == u.Size }

// Upload returns the uploaded file as of the newest applied entry.
func (e *Engine) Upload() Upload { return e.committed.Load().upload }

// CheckUpload returns an error if an uploaded file is damaged, if replicas cannot restore it, or if they could diverge
// after restoring it. The caller must prevent that the file is restored or dropped meanwhile. Errors that are caused by
// the file wrap ErrNotRestorable.
func (e *Engine) CheckUpload(ctx context.Context, u Upload) error {
	next := e.generation.Load().upload()
	path := next.file()
	sum, size, err := hashFile(path)
	if err != nil {
		return err
	}
	if sum != u.SHA256 || size != u.Size {
		return fmt.Errorf("%w: it was damaged during the upload", ErrNotRestorable)
	}
	return checkRestorable(ctx, path, next.version)
}

// RoomForUpload returns an error if the disk of this node has no room for a file.
func (e *Engine) RoomForUpload(size int64) error { return e.checkRoom(e.config.Dir, "file", size) }

func (s *state) loadUpload(conn *sqlite.Conn) error {
	s.upload = Upload{}
	return queryInternal(conn, "SELECT first, sha256, size, have FROM _rsqld_upload", func(stmt *sqlite.Stmt) error {
		s.upload = Upload{First: raft.Index(stmt.ColumnInt64(0)), Size: stmt.ColumnInt64(2), Have: stmt.ColumnInt64(3)}
		copy(s.upload.SHA256[:], stmt.ColumnRaw(1))
		return nil
	})
}

// uploadPart applies a part. It ignores a part that is not the next one.
func (w *writer) uploadPart(index raft.Index, p *commandpb.UploadPart) error {
	u := w.state.upload
	if err := w.state.checkUploadSize(int64(p.Size)); err != nil {
		return err
	}
	if u.First == 0 {
		u = Upload{First: index, SHA256: [sha256.Size]byte(p.Sha256), Size: int64(p.Size)}
	}
	if u.SHA256 != [sha256.Size]byte(p.Sha256) || u.Size != int64(p.Size) {
		return ErrUploading
	}
	if u.Have != int64(p.Offset) {
		return nil
	}
	if err := w.incoming.write(u.Have, p.Content); err != nil {
		return fmt.Errorf("writing a part of a restore: %w", err)
	}
	u.Have += int64(len(p.Content))
	w.state.upload = u
	return execInternal(w.conn, "INSERT OR REPLACE INTO _rsqld_upload VALUES (?, ?, ?, ?)", int64(u.First), u.SHA256[:], u.Size, u.Have)
}

// uploadFile writes the parts of an upload.
type uploadFile struct {
	generation
	files wal.Files
	room  func(size int64) error
}

// write writes and syncs a part. The part at offset 0 truncates the file first.
func (f *uploadFile) write(offset int64, content []byte) error {
	if err := f.room(int64(len(content))); err != nil {
		return err
	}
	flag := 0
	if offset == 0 {
		flag = os.O_CREATE | os.O_TRUNC
		if err := f.files.MkdirAll(f.path()); err != nil {
			return err
		}
	}
	if err := writeSynced(f.files, f.file(), flag, content, offset); err != nil || offset > 0 {
		return err
	}
	return errors.Join(f.files.SyncDir(f.path()), f.files.SyncDir(f.dir))
}

// dropUpload ends an upload without new parts. Engine.removeDropped removes the file after the commit.
func (w *writer) dropUpload(d *commandpb.DropUpload) error {
	if u := w.state.upload; uint64(u.First) != d.First || uint64(u.Have) != d.Have {
		return nil
	}
	w.state.upload = Upload{}
	return execInternal(w.conn, "DELETE FROM _rsqld_upload")
}

// removeDropped removes the file of an upload that the last batch dropped. It syncs the batch first, because entries
// that are applied again after a power failure may need the file.
func (e *Engine) removeDropped(before Upload) error {
	if before.First == 0 || e.Upload().First != 0 {
		return nil
	}
	if err := e.writer.sync(); err != nil {
		return fmt.Errorf("syncing the end of an upload: %w", err)
	}
	if err := os.RemoveAll(e.generation.Load().upload().path()); err != nil {
		e.log.Warn("the file of an ended upload remains until the next start", "err", err)
	}
	return nil
}

// appendUpload adds the uploaded bytes to a snapshot. They do not change until a Restore replaces the database, which
// makes the snapshot invalid.
func (e *Engine) appendUpload(image *snapshot.Image, g *generation, u Upload) error {
	file, err := os.Open(g.upload().file())
	if err != nil {
		return fmt.Errorf("opening the file of a restore for a snapshot: %w", err)
	}
	err = image.Append(e.lifetime.Load(), io.NewSectionReader(file, 0, u.Have), u.Have)
	if err == nil && e.generation.Load() != g {
		err = errors.New("the database was replaced while a snapshot of it was made")
	}
	return errors.Join(err, file.Close())
}

// splitUpload moves the uploaded bytes, which follow the database in a snapshot of size bytes, to a separate file and
// returns their number. The header of the database contains its number of pages
// (sqlite.org/fileformat2.html#in_header_database_size).
func splitUpload(g generation, size int64) (uploaded int64, err error) {
	file, err := os.OpenFile(g.file(), os.O_RDWR, 0)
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
	if err := g.upload().begin(); err != nil {
		return 0, err
	}
	target, err := os.Create(g.upload().file())
	if err != nil {
		return 0, err
	}
	offset := snapshot.Behind(database)
	uploaded, err = io.Copy(target, io.NewSectionReader(file, offset, size-offset))
	if err == nil {
		err = errors.Join(target.Sync(), wal.OS().SyncDir(g.upload().path()), file.Truncate(database))
	}
	return uploaded, errors.Join(err, target.Close())
}

// copyUpload copies the file of an upload, if there is one.
func copyUpload(source, target generation) error {
	if _, err := os.Stat(source.file()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := target.begin()
	if err == nil {
		err = durable.Create(source.file(), target.file())
	}
	if err == nil {
		err = errors.Join(syncFile(wal.OS(), target.file()), wal.OS().SyncDir(target.path()))
	}
	return err
}
