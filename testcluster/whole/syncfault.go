package whole

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
)

// syncFault makes one sync of a machine fail, in whichever process that happens. The zero value fails none.
type syncFault struct {
	// left counts the syncs down. The one that reaches 0 fails.
	left atomic.Int64
	// file is the name of the file whose sync has failed, or nil.
	file atomic.Pointer[string]
}

// sync makes the writes to a file durable. If it is the one to fail, it loses them instead, as if the kernel had
// dropped their pages at once: the file keeps its size, and later syncs succeed. name is a key of disk.undo.
func (d *disk) sync(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	writes := d.undo[name]
	delete(d.undo, name)
	if d.fault.left.Add(-1) != 0 {
		return nil
	}
	d.fault.file.Store(&name)
	if err := revert(filepath.Join(d.dir, name), writes); err != nil && !os.IsNotExist(err) {
		panic(err)
	}
	return syscall.EIO
}

// revert gives a file the content that it had before some writes, with zeros where it has grown.
func revert(path string, writes []replaced) error {
	if len(writes) == 0 {
		return nil
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	size := int64(len(content))
	for _, r := range slices.Backward(writes) {
		copy(content[min(r.offset, size):], r.old)
	}
	clear(content[min(writes[0].size, size):])
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Close())
}
