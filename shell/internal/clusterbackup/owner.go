package clusterbackup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"slices"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/dump"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The names of a database and of its users can pass to another tenant. An id cannot, but it holds only in one cluster,
// and a dropped database that a restore brings back has a new one. A token cannot either, and survives both.

// ErrOtherOwner reports that the rows of a saved database might reach another tenant.
var ErrOtherOwner = errors.New("the name belongs to another database now")

// Ownership is what two inventories tell about the database that now has the name of a saved one.
type Ownership struct {
	// IsDoubtful reports that it may belong to another tenant.
	IsDoubtful bool
	// Users are bound to it. Strangers are those of them that the saved database did not have, or had with other
	// tokens. Both are empty if it has the saved id.
	Users, Strangers []string
}

// OwnershipOf compares a saved database with the one that has its name now.
func OwnershipOf(d restore.Database, saved, present restore.Inventory) (o Ownership) {
	isSameCluster := saved.Cluster == present.Cluster
	if now, exists := databaseOf(present, d.Name); !exists || isSameCluster && now.ID == d.ID {
		return o
	}
	hasSavedToken := false
	for _, now := range present.Users {
		if now.Database != d.Name {
			continue
		}
		o.Users = append(o.Users, now.Name)
		i := slices.IndexFunc(saved.Users, func(u restore.User) bool { return u.Name == now.Name })
		switch isSaved := i >= 0 && saved.Users[i].Database == d.Name; {
		case isSaved && commonTokens(saved.Users[i], now) > 0:
			hasSavedToken = true
		case !isSaved, len(now.Tokens) > 0:
			o.Strangers = append(o.Strangers, now.Name)
		}
	}
	o.IsDoubtful = d.ID != restore.DefaultID && !hasSavedToken && (isSameCluster || o.Strangers != nil)
	return o
}

// CheckOwner returns ErrOtherOwner for a doubtful database, unless it already has the content of a file, as after an
// earlier restore. An empty one is no exception, because each new tenant begins with that.
func (c Cluster) CheckOwner(ctx context.Context, name string, o Ownership, path string) error {
	if !o.IsDoubtful {
		return nil
	}
	var now *dumpHash
	err := c.in(ctx, name, func(session *driver.Conn) error {
		now = &dumpHash{Hash: sha256.New()}
		_, err := control.New(session.Control).Dump(ctx, now, control.DumpOptions{})
		return err
	})
	if err != nil {
		return fmt.Errorf("%w, whose content is unknown (%w)", ErrOtherOwner, err)
	}
	if sum, err := hashOfFile(ctx, path); err != nil || bytes.Equal(sum, now.Sum(nil)) {
		return err
	}
	return ErrOtherOwner
}

// dumpHash hashes a dump without its first line, which is a comment with the log index.
type dumpHash struct {
	hash.Hash
	isBegun bool
}

func (h *dumpHash) Write(p []byte) (int, error) {
	rest := p
	if !h.isBegun {
		_, rest, h.isBegun = bytes.Cut(p, []byte("\n"))
	}
	_, err := h.Hash.Write(rest)
	return len(p), err
}

// hashOfFile returns the hash of the dump of a database.
func hashOfFile(ctx context.Context, path string) ([]byte, error) {
	conn, err := sqlite.Open(path, sqlite.Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, conn.Interrupt)()
	h := sha256.New()
	err = errors.Join(dump.Write(ctx, conn, h, dump.Options{}), conn.Close())
	return h.Sum(nil), err
}
