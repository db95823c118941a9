package sqlite

import (
	"time"

	"golang.org/x/sys/unix"
)

// holderWait is how long a new connection waits for another process. It outlasts a brief look at the file, and ends
// before a client gives up, so that the client learns the cause.
const holderWait = 4 * time.Second

// awaitOtherProcess returns CodeBusy if another process keeps a lock on the database file.
func (c *Conn) awaitOtherProcess() error {
	file, err := c.databaseFile()
	if err != nil {
		return err
	}
	const pause = holderWait / 100
	for waited := time.Duration(0); ; waited += pause {
		lock := unix.Flock_t{Type: unix.F_WRLCK}
		unknown := unix.FcntlFlock(uintptr(at[systemFile](file).Fh), unix.F_GETLK, &lock)
		if unknown != nil || lock.Type == unix.F_UNLCK {
			return nil // SQLite's own attempt to lock the file decides
		}
		if waited >= holderWait {
			return newError(CodeBusy, -1, "database is locked: end the other program that holds its file (process %d)",
				lock.Pid)
		}
		time.Sleep(pause)
	}
}
