package process

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// slowDisk is ext4 on a throttled device, on which a small database behaves like a large one. The device is a loop
// device over a file that a process serves with FUSE, in a mount namespace of its own.
type slowDisk struct {
	t        *testing.T
	dir, pid string
	rates    io.Writer
}

const (
	slowDiskCommand = "serve-slow-disk"
	slowDiskBytes   = 1 << 30
	// requestTime is the least time of a request to the throttled device.
	requestTime = time.Second / 3000
)

func init() {
	if len(os.Args) == 2 && os.Args[1] == slowDiskCommand {
		if err := serveSlowDisk(); err != nil {
			panic(err)
		}
		os.Exit(0)
	}
}

// newSlowDisk returns a disk that is not throttled yet.
func newSlowDisk(t *testing.T) *slowDisk {
	long(t)
	if unix.Access("/dev/loop-control", unix.W_OK) != nil || unix.Access("/dev/fuse", unix.W_OK) != nil ||
		os.Geteuid() != 0 {
		t.Skip("needs root, loop devices and FUSE")
	}
	self, err := os.Executable()
	harness.Must(t, err)
	server := exec.Command(self, slowDiskCommand)
	server.Dir, server.Stderr = t.TempDir(), t.Output()
	server.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}
	rates, err := server.StdinPipe()
	harness.Must(t, err)
	ready, err := server.StdoutPipe()
	harness.Must(t, errors.Join(err, server.Start()))
	t.Cleanup(func() { harness.Must(t, errors.Join(rates.Close(), server.Wait())) })
	_, err = ready.Read(make([]byte, 1))
	harness.Must(t, err)
	return &slowDisk{t, filepath.Join(server.Dir, "volume"), fmt.Sprint(server.Process.Pid), rates}
}

// limit sets the speed in MB/s. 0 ends the throttling.
func (d *slowDisk) limit(rate int) {
	_, err := fmt.Fprintln(d.rates, rate)
	harness.Must(d.t, err)
}

// place puts a new node on the disk.
func (d *slowDisk) place(p *Process) *Process {
	p.Data, p.wrapper = filepath.Join(d.dir, p.Name), []string{"nsenter", "-m", "-t", d.pid}
	return p
}

// dataOf returns the path by which the test reaches the data directory of a node on the disk.
func (d *slowDisk) dataOf(p *Process) string { return filepath.Join("/proc", d.pid, "root", p.Data) }

// serveSlowDisk mounts the directory volume, prints a line, and obeys the rates on its input until that ends.
func serveSlowDisk() error {
	shell := func(script string) error {
		c := exec.Command("sh", "-ec", script)
		c.Stderr = os.Stderr
		return c.Run()
	}
	err := shell(fmt.Sprintf(`mkdir pool volume; mount -t tmpfs tmpfs pool; touch pool/device; truncate -s %d pool/image
		mkfs.ext4 -q -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 pool/image`, slowDiskBytes))
	if err != nil {
		return err
	}
	var d slowDevice
	d.image, err = os.OpenFile("pool/image", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	kernel, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	options := fmt.Sprintf("fd=%d,rootmode=100000,user_id=0,group_id=0,allow_other", kernel)
	if err := unix.Mount("slow", "pool/device", "fuse", 0, options); err != nil {
		return err
	}
	go func() { panic(d.serve(kernel)) }()
	if err := shell("mount -o loop pool/device volume"); err != nil {
		return err
	}
	fmt.Println()
	for err == nil {
		var rate int64
		_, err = fmt.Scan(&rate)
		d.rate.Store(rate)
	}
	if err != io.EOF {
		return err
	}
	return unix.Unmount("volume", 0)
}

// slowDevice is a FUSE file system that consists of one file. The numbers and offsets are those of linux/fuse.h.
type slowDevice struct {
	image *os.File
	rate  atomic.Int64
	// busyUntil is the end of the last request.
	busyUntil time.Time
}

const (
	fuseForget, fuseGetattr, fuseOpen, fuseRead, fuseWrite, fuseStatfs = 2, 3, 14, 15, 16, 17
	fuseRelease, fuseFsync, fuseFlush, fuseInit, fuseInterrupt         = 18, 20, 25, 26, 36
	fuseMaxWrite                                                       = 128 << 10
)

// fuseStruct returns a structure of a size in which some offsets have 32-bit values.
func fuseStruct(size int, fields map[int]uint32) []byte {
	b := make([]byte, size)
	for offset, value := range fields {
		binary.LittleEndian.PutUint32(b[offset:], value)
	}
	return b
}

// fuseAnswers contains the answers that never change.
var fuseAnswers = map[uint32][]byte{
	fuseInit:    fuseStruct(64, map[int]uint32{0: 7, 4: 31, 12: 1 << 5, 20: fuseMaxWrite}), // FUSE_BIG_WRITES
	fuseGetattr: fuseStruct(104, map[int]uint32{0: 3600, 16: 1, 24: slowDiskBytes, 76: unix.S_IFREG | 0o600, 80: 1}),
	fuseOpen:    fuseStruct(16, map[int]uint32{8: 1}), // FOPEN_DIRECT_IO
	fuseStatfs:  fuseStruct(80, map[int]uint32{40: 4096, 44: 255, 48: 4096}),
	fuseRelease: nil, fuseFsync: nil, fuseFlush: nil,
}

func (d *slowDevice) serve(kernel int) error {
	for request := make([]byte, fuseMaxWrite+4096); ; {
		_, err := unix.Read(kernel, request)
		if err == unix.EINTR {
			continue
		} else if err != nil {
			return err
		}
		op, code := binary.LittleEndian.Uint32(request[4:]), uint32(0)
		answer, isKnown := fuseAnswers[op]
		switch {
		case op == fuseForget, op == fuseInterrupt:
			continue
		case op == fuseRead, op == fuseWrite:
			answer, err = d.transfer(op, request)
		case !isKnown:
			code = uint32(unix.ENOSYS)
		}
		if err != nil {
			return err
		}
		header := fuseStruct(8, map[int]uint32{0: uint32(16 + len(answer)), 4: -code})
		_, err = unix.Writev(kernel, [][]byte{header, request[8:16], answer})
		if err != nil && err != unix.ENOENT { // the request was withdrawn
			return err
		}
	}
}

// transfer executes a read or a write in the time that the rate permits.
func (d *slowDevice) transfer(op uint32, request []byte) ([]byte, error) {
	offset, size := int64(binary.LittleEndian.Uint64(request[48:])), binary.LittleEndian.Uint32(request[56:])
	if rate := d.rate.Load(); rate > 0 {
		if time.Since(d.busyUntil) > 10*time.Millisecond { // it was idle, and has not only slept too long
			d.busyUntil = time.Now()
		}
		d.busyUntil = d.busyUntil.Add(max(requestTime, time.Duration(int64(size)/rate)*time.Microsecond))
		time.Sleep(time.Until(d.busyUntil))
	}
	if op == fuseWrite {
		_, err := d.image.WriteAt(request[80:][:size], offset)
		return fuseStruct(8, map[int]uint32{0: size}), err
	}
	answer := make([]byte, size)
	_, err := d.image.ReadAt(answer, offset)
	return answer, err
}
