package s3

import (
	"log/slog"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// unsigned is the credentials.Provider of a machine without any credentials. Its store may need none. But the role of
// the machine may also have failed only for a moment, so the search is repeated when the store refuses a request.
type unsigned struct {
	logger *slog.Logger

	mu    sync.Mutex
	cause error // why there are no credentials; nil if there are some
	until time.Time
}

// setCause records the result of a search.
func (u *unsigned) setCause(cause error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if cause != nil && u.cause == nil {
		u.logger.Warn("no credentials for the object store, so requests are not signed; "+
			"--archive-credentials none skips the search", "cause", cause)
	}
	u.cause, u.until = cause, time.Now().Add(lastingKeysTime)
}

// refused makes the next request search again. It returns why requests are not signed, or nil if they are.
func (u *unsigned) refused() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.until = time.Time{}
	return u.cause
}

func (u *unsigned) IsExpired() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Now().After(u.until)
}

func (u *unsigned) Retrieve() (credentials.Value, error) { return u.RetrieveWithCredContext(nil) }

func (*unsigned) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}
