package transport

import "sync/atomic"

// maxOverdraft is the size in bytes of the requests and answers that an Overdraft covers together.
const maxOverdraft = 16 << 20

// An Overdraft lets the transaction that has a write lock exceed a limit of memory. Writers that wait for the lock keep
// their requests in memory, so the transaction would otherwise wait for them while they wait for it. The zero value is
// ready for concurrent use.
type Overdraft struct{ used atomic.Int64 }

// Take takes bytes until Free, and reports whether they were available. others is the number of bytes that other
// requests have within the limit. The overdraft never exceeds it, because it only replaces their memory.
func (o *Overdraft) Take(bytes, others int) bool {
	if o.used.Add(int64(bytes)) > int64(min(others, maxOverdraft)) {
		o.Free(bytes)
		return false
	}
	return true
}

// Free returns bytes that Take has taken.
func (o *Overdraft) Free(bytes int) { o.used.Add(-int64(bytes)) }
