package join

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// TestAwaitTokenFile proves that a joining node waits while its token file is missing or empty, and not without end.
func TestAwaitTokenFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, log := filepath.Join(t.TempDir(), "join-token"), slog.New(slog.DiscardHandler)
		waited := func(ctx context.Context, want time.Duration, wantErr error) {
			t.Helper()
			began := time.Now()
			if err := awaitTokenFile(ctx, "@"+path, time.Minute, log); !errors.Is(err, wantErr) || time.Since(began).Truncate(time.Second) != want {
				t.Errorf("it returns %v after %v, want %v after %v", err, time.Since(began), wantErr, want)
			}
		}
		waited(t.Context(), time.Minute, nil)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		waited(short, time.Second, context.DeadlineExceeded)
		go func() {
			for _, content := range []string{"", "token"} {
				time.Sleep(10 * time.Second)
				if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
					t.Error(err)
				}
			}
		}()
		waited(t.Context(), 20*time.Second, nil)
	})
}
