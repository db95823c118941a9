package s3

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
)

// step is the number of transferred bytes that counts as progress. Fewer would let a connection that trickles last for days.
const step = 64 << 10

// call is one call of a method of a bucket, with all its requests and their repetitions. Its deadline moves with its progress,
// because no fixed time suits both a small object and a large one on a slow link.
type call struct {
	ctx          context.Context
	cancel       context.CancelCauseFunc
	timer        *time.Timer
	stallTimeout time.Duration
	bytes        atomic.Int64
}

// begin starts a call that is cancelled when it has made no progress for stallTimeout.
func begin(ctx context.Context, stallTimeout time.Duration) *call {
	c := &call{stallTimeout: stallTimeout}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	c.timer = time.AfterFunc(stallTimeout, func() {
		c.cancel(fmt.Errorf("the object store has made no progress for %v: %w", stallTimeout, context.DeadlineExceeded))
	})
	return c
}

func (c *call) end() {
	c.timer.Stop()
	c.cancel(nil)
}

func (c *call) extend() { c.timer.Reset(c.stallTimeout) }

// Write counts the bytes of a download.
func (c *call) Write(p []byte) (int, error) {
	n := int64(len(p))
	if total := c.bytes.Add(n); total/step > (total-n)/step {
		c.extend()
	}
	return len(p), nil
}

// Read counts the bytes of an upload, which the client reports by reading as many from PutObjectOptions.Progress.
func (c *call) Read(p []byte) (int, error) { return c.Write(p) }

// explain adds what the client's error lacks: why the call was cancelled, the code of the service, and the permission that a
// refused request needs.
func (c *call) explain(err error, permission string) error {
	switch answer := minio.ToErrorResponse(err); {
	case err == nil:
		return nil
	case c.ctx.Err() != nil:
		return context.Cause(c.ctx)
	case answer.Code == minio.AccessDenied:
		return fmt.Errorf("%w: %w (the credentials need %s)", fs.ErrPermission, err, permission)
	case answer.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%w: %w (%s)", fs.ErrPermission, err, answer.Code)
	case answer.StatusCode != 0:
		return fmt.Errorf("%w (status %d, %s)", err, answer.StatusCode, answer.Code)
	}
	return err
}
