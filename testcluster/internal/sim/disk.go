package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/rsqld/rsqld/raft/wal"
)

// Errors of a simulated disk in addition to io.EOF, fs.ErrNotExist and fs.ErrClosed.
var (
	// ErrCrashed is returned to a process that is dead: for every operation from its crash point, and for every use of
	// a file or mount that is older than the last Crash, Kill or Replace.
	ErrCrashed = errors.New("the simulated process is dead")
	// ErrIO is the error of a failed read, write or sync. It wraps syscall.EIO.
	ErrIO = fmt.Errorf("simulated disk: %w", syscall.EIO)
	// ErrNoSpace is the error of a write beyond the disk's capacity. It wraps syscall.ENOSPC.
	ErrNoSpace = fmt.Errorf("simulated disk: %w", syscall.ENOSPC)
)

// sector is the number of bytes that the disk writes atomically.
const sector = 512

// Disk is the simulated disk of one node. It has its own random number generator, so the same calls have the same
// results. Its methods and those of its files must not be called concurrently.
//
// # Durability
//
// The content that processes see may differ from the durable content. Sync makes the writes to a file durable, SyncDir
// the names in a directory. Crash simulates a power failure. It selects the state after the crash at random among those
// that an operating system may leave:
//
//   - Each sector of an unsynced write is written or not, independent of the order of the writes. A sector is written
//     atomically, so other data in it are safe. With Faults.Flip, single bits that the write was changing are wrong.
//   - An unsynced size is any size that the file had since its last sync. Added parts that were not written contain
//     zeros.
//   - Each unsynced creation, rename and removal has happened or not, independent of their order. ext4 keeps a prefix
//     of them, other file systems keep any subset. A rename is atomic, and a file never has two names.
//   - If the name of a directory is lost, its content is lost too.
//
// Kill simulates the death of a process. It loses only data whose Sync failed.
//
// # Errors and damage
//
// Faults causes errors of single operations. They lose no acknowledged data, so they need no limit. Damage changes
// durable data at positions that Settled returns. The caller must first check with an Atlas that no majority loses an
// entry.
type Disk struct {
	chance *rand.Rand
	root   *inode
	// life is the number of the process that may use the disk. Mounts and files of earlier processes return ErrCrashed.
	life uint64
	// crashes is the number of crashes. A crash uses it to process each file once.
	crashes uint64

	// operations is the number of changing operations since the disk was created.
	operations uint64
	// deadline is the number of the operation at which the process dies, or 0. If within is set, that operation is
	// executed partly.
	deadline uint64
	within   bool
	dead     bool

	// unsynced is the number of files and directories with changes that are not durable.
	unsynced int
	// used is the sum of the sizes of all files. capacity is its limit in bytes, or 0 for no limit.
	used, capacity int

	faults  Faults
	latency latency
	// recent is a ring of the last writes that became durable. at is the index of the next slot.
	recent [recentWrites]durableWrite
	at     int
}

// Faults contains the probabilities of errors per operation.
type Faults struct {
	// Read, Write and Sync are the probabilities of ErrIO. A failed write has written a part of its data, which is not
	// durable. A failed Sync has made any part of the data durable. With the probability Drop, the rest is forgotten:
	// it can be read until the next crash, but no later Sync writes it, although that Sync succeeds (Linux,
	// "fsyncgate"). Otherwise the next Sync writes it.
	Read, Write, Sync, Drop float64
	// Flip is the probability per sector that a crash leaves a wrong bit in a sector that was being written.
	Flip float64
}

// NewDisk returns an empty disk. Disks with the same seed behave identically.
func NewDisk(seed uint64) *Disk {
	d := &Disk{chance: rand.New(rand.NewPCG(seed, 0xd15c)), life: 1, latency: defaultLatency}
	d.root = &inode{dir: newDirectory()}
	return d
}

// Mount returns the disk for a new process. Names are absolute paths.
func (d *Disk) Mount() wal.Files { return &mount{d, d.life} }

// SetFaults sets the probabilities of errors.
func (d *Disk) SetFaults(f Faults) { d.faults = f }

// SetCapacity limits the sum of the sizes of all files in bytes. 0 means no limit. Existing data remain.
func (d *Disk) SetCapacity(bytes int) { d.capacity = bytes }

// Used returns the sum of the sizes of all files in bytes.
func (d *Disk) Used() int { return d.used }

// Operations returns the number of changing operations: creations, writes, truncations, syncs, renames, removals and
// syncs of directories.
func (d *Disk) Operations() uint64 { return d.operations }

// Pending reports whether there are changes that are not durable. A crash is most interesting then.
func (d *Disk) Pending() bool { return d.unsynced > 0 }

// DieAfter makes the process die after n more operations: before the next operation, or within it, so that it is
// executed partly and is not durable. The caller detects this by ErrCrashed or Dead, and then calls Crash or Kill.
func (d *Disk) DieAfter(n int, within bool) {
	d.deadline, d.within = d.operations+uint64(n)+1, within
}

// Dead reports whether the process has reached its crash point.
func (d *Disk) Dead() bool { return d.dead }

// begin counts an operation. It returns ErrCrashed from the crash point. If within is true, the process dies during
// this operation: the caller executes it partly and returns ErrCrashed.
func (d *Disk) begin() (within bool, err error) {
	if d.dead {
		return false, ErrCrashed
	}
	d.operations++
	if d.operations != d.deadline {
		return false, nil
	}
	d.dead = true
	if d.within {
		return true, nil
	}
	return false, ErrCrashed
}

// happens returns true with the probability p. It uses no random number if p is 0.
func (d *Disk) happens(p float64) bool { return p > 0 && d.chance.Float64() < p }

// endProcess ends the process and removes its crash point.
func (d *Disk) endProcess() {
	d.life++
	d.deadline, d.dead = 0, false
}

// latency contains the durations of operations.
type latency struct {
	// transfer is the mean duration of reads and writes, sync that of syncs. Durations have an exponential
	// distribution.
	transfer, sync time.Duration
	// stalled is the virtual time before which no operation completes.
	stalled time.Duration
}

var defaultLatency = latency{transfer: 20 * time.Microsecond, sync: 150 * time.Microsecond}

// SetLatency sets the mean duration of a read or write, and of a sync.
func (d *Disk) SetLatency(transfer, sync time.Duration) {
	d.latency.transfer, d.latency.sync = transfer, sync
}

// Stall delays all operations until a virtual time.
func (d *Disk) Stall(until time.Duration) { d.latency.stalled = max(d.latency.stalled, until) }

// DiskOperation is the kind of an operation for Latency.
type DiskOperation uint8

const (
	DiskTransfer DiskOperation = iota // a read, or a write without a sync
	DiskSync                          // a write and its sync
)

// Latency returns the random duration of an operation that begins now. The simulator executes the operation when this
// time has passed. Therefore a crash before that has no trace of the operation. To crash within an operation, use
// DieAfter.
func (d *Disk) Latency(kind DiskOperation, now time.Duration) time.Duration {
	mean := d.latency.transfer
	if kind == DiskSync {
		mean = d.latency.sync
	}
	took := time.Duration(float64(mean) * d.chance.ExpFloat64())
	return max(took, time.Microsecond, d.latency.stalled-now)
}
