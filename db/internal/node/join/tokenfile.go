package join

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/userfile"
)

// awaitTokenFile waits while a token of the form @FILE names a missing or empty file, at most for limit. Its only error is the
// end of ctx: readToken reports what is wrong with the file.
func awaitTokenFile(ctx context.Context, token string, limit time.Duration, log *slog.Logger) error {
	path, isFile := strings.CutPrefix(token, "@")
	lacks := func() bool {
		info, err := os.Stat(path)
		return errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().IsRegular() && info.Size() == 0
	}
	if !isFile || path == userfile.StdinName || limit <= 0 || !lacks() {
		return nil
	}
	log.Warn("waiting for the file with the join token: the first node writes it at its start, and `rsqld token` prints one", "file", path, "limit", limit)
	for end := time.Now().Add(limit); lacks() && time.Now().Before(end); {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}
