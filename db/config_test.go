package db_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
)

// An invalid field is named before the node creates its directory.
func TestInvalidConfig(t *testing.T) {
	t.Parallel()
	for says, config := range map[string]db.Config{
		"idle transactions for -1ns":   {TransactionIdle: -1},
		"-1 readers":                   {MaxReaders: -1},
		"readers for -1ns":             {ReaderTimeout: -1},
		"max_statements 1000000":       {MaxStatements: 1_000_000},
		"--slow -1ns":                  {SlowStatement: -1},
		"certificates for -1ns":        db.Machine{CertificateLifetime: -1}.Apply(db.Config{}),
		"disk.reserve -1":              {DiskReserve: -1},
		"log.keep_bytes -1":            {LogKeepBytes: -1},
		"512 bytes of memory":          {Memory: 512},
		"changes for -1 clients":       {ChangesClients: -1},
		"-1 bytes of temporary files":  {MaxTempBytes: -1},
		"log.max_bytes 1 is too small": {LogMaxBytes: 1},
		"log segments of 1 bytes":      {LogSegmentBytes: 1},
		"an address of 2000 bytes":     {Advertise: strings.Repeat("a", 2000)},
	} {
		config.Data, config.Listen = filepath.Join(t.TempDir(), "n1"), "127.0.0.1:0"
		if _, err := db.Open(t.Context(), config); !errors.Is(err, db.ErrUsage) || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want an error of usage with %q", err, says)
		}
		if _, err := os.Stat(config.Data); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the directory exists: %v", says, err)
		}
	}
}
