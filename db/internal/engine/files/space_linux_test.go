package files

import "testing"

func TestFileSystemWithoutBlocksHasRoom(t *testing.T) {
	d := Disk{Dir: "/proc", Reserve: 256 << 20, FreeSpace: FreeSpace} // like ramfs, which only root can mount
	if err := d.CheckRoom("copy", 1<<40); err != nil {
		t.Error(err)
	}
}
