package system

import (
	"crypto/sha256"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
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

func (s *State) LoadUpload(conn *sqlite.Conn) error {
	s.Upload = Upload{}
	return model.Query(conn, "SELECT first, sha256, size, have FROM _rsqld_upload", func(stmt *sqlite.Stmt) error {
		s.Upload = Upload{First: raft.Index(stmt.ColumnInt64(0)), Size: stmt.ColumnInt64(2), Have: stmt.ColumnInt64(3)}
		copy(s.Upload.SHA256[:], stmt.ColumnRaw(1))
		return nil
	})
}

// UploadWriter durably writes a part of an upload to its file.
type UploadWriter func(offset int64, content []byte) error

// UploadPart applies a part. It ignores a part that is not the next one.
func (t *Tables) UploadPart(index raft.Index, p *commandpb.UploadPart, write UploadWriter) error {
	u := t.State.Upload
	if err := t.State.checkUploadSize(int64(p.Size)); err != nil {
		return err
	}
	if u.First == 0 {
		u = Upload{First: index, SHA256: [sha256.Size]byte(p.Sha256), Size: int64(p.Size)}
	}
	if u.SHA256 != [sha256.Size]byte(p.Sha256) || u.Size != int64(p.Size) {
		return model.ErrUploading
	}
	if u.Have != int64(p.Offset) {
		return nil
	}
	if err := write(u.Have, p.Content); err != nil {
		return fmt.Errorf("writing a part of a restore: %w", err)
	}
	u.Have += int64(len(p.Content))
	t.State.Upload = u
	return model.Exec(t.Conn, "INSERT OR REPLACE INTO _rsqld_upload VALUES (?, ?, ?, ?)", int64(u.First), u.SHA256[:],
		u.Size, u.Have)
}

// DropUpload ends an upload without new parts. The engine removes the file after the commit.
func (t *Tables) DropUpload(d *commandpb.DropUpload) error {
	if u := t.State.Upload; uint64(u.First) != d.First || uint64(u.Have) != d.Have {
		return nil
	}
	t.State.Upload = Upload{}
	return model.Exec(t.Conn, "DELETE FROM _rsqld_upload")
}
