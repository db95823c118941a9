package backupdir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"time"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/restore"
)

// format is the version of the manifest and of the layout that this program writes.
const format = 1

const (
	manifestName   = "manifest.json"
	incompleteName = "incomplete"
	lockName       = "rsqld.lock"
	keyName        = "restore.key"
	suffix         = ".sqlite"
)

// filesName matches the directory of a complete backup, and captures its number.
var filesName = regexp.MustCompile(`^databases-([0-9]{1,18})$`)

// Manifest describes a backup.
type Manifest struct {
	Format int `json:"rsqld_backup"`
	// Time is when the backup began.
	Time time.Time `json:"time"`
	// Directory contains the files. It is relative to the manifest.
	Directory string `json:"directory"`
	// Files has an entry for each database of the inventory.
	Files map[string]File `json:"files"`
	// KeySHA256 is the hash of the restore key, if there is one.
	KeySHA256 string `json:"restore_key_sha256,omitempty"`
	// Failed names the databases that could not be saved. Such a backup stays in incomplete/.
	Failed []string `json:"failed,omitempty"`
	restore.Inventory
}

// File describes the file of a database.
type File struct {
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
	// Index is the last log entry that it contains.
	Index uint64 `json:"index"`
}

func parseManifest(text []byte) (m Manifest, err error) {
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	if !utf8.Valid(text) {
		return m, errors.New("it is damaged, or was not saved as UTF-8")
	}
	var head struct {
		Format int `json:"rsqld_backup"`
	}
	if err := json.Unmarshal(text, &head); err != nil {
		return m, fmt.Errorf("it is damaged: %w", err)
	}
	switch {
	case head.Format <= 0:
		return m, errors.New("it is not that of a backup of rsqld")
	case head.Format > format:
		return m, fmt.Errorf("it has format %d, and this program knows formats up to %d: use a newer one",
			head.Format, format)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields() // a misspelled "database" would give a user all databases
	if err = decoder.Decode(&m); err == nil {
		err = m.check()
	}
	if err != nil {
		return Manifest{}, fmt.Errorf("it is damaged: %w", err)
	}
	return m, nil
}

// check also ensures that no path leaves the directory.
func (m *Manifest) check() error {
	if m.Directory != "." && !filesName.MatchString(m.Directory) {
		return fmt.Errorf("%.64q is not the directory of a backup", m.Directory)
	}
	listed := make(map[string]bool)
	for _, d := range m.Databases {
		if err := db.CheckDatabaseName(d.Name); err != nil {
			return err
		}
		if _, has := m.Files[d.Name]; !has || listed[d.Name] {
			return fmt.Errorf("the database %s has no file of its own", d.Name)
		}
		listed[d.Name] = true
	}
	if len(listed) != len(m.Files) {
		return fmt.Errorf("it has %d files for %d databases", len(m.Files), len(listed))
	}
	for _, u := range m.Users {
		if err := u.Check(); err != nil {
			return err
		}
		if u.Database != "" && !listed[u.Database] {
			return fmt.Errorf("the user %s is bound to the database %s, which it does not list", u.Name, u.Database)
		}
	}
	if len(m.Authorities) == 0 {
		return errors.New("it has no authority")
	}
	return nil
}
