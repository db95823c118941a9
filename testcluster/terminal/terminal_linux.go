package terminal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// patience bounds the wait for output.
const patience = time.Minute

// Terminal is a terminal in which a program runs.
type Terminal struct {
	Screen // shows what Await has read
	t      testing.TB
	input  io.Writer
	output *os.File
	unread string
}

// Attach returns a Terminal for a program that runs: what it writes can be read from output, and it reads input.
func Attach(t testing.TB, input io.Writer, output *os.File, columns int) *Terminal {
	return &Terminal{Screen: Screen{Columns: columns}, t: t, input: input, output: output}
}

// Start runs a command in a new terminal with 24 lines. The end of the test kills it. With 0 columns, the terminal does
// not report the width of its screen.
func Start(t testing.TB, command *exec.Cmd, columns int) *Terminal {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { master.Close() })
	fd := int(master.Fd())
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	err = errors.Join(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0),
		unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: uint16(columns)}), unix.SetNonblock(fd, true))
	if err != nil {
		t.Fatal(err)
	}
	slave, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer slave.Close()
	command.Stdin, command.Stdout, command.Stderr = slave, slave, slave
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		master.Close()
		_ = command.Process.Kill() // fails if it has ended
		_ = command.Wait()         // reports the kill
	})
	return Attach(t, master, master, cmp.Or(columns, 80))
}

// Mode returns the current mode of a terminal that Start has made.
func (p *Terminal) Mode() (mode *unix.Termios) {
	p.t.Helper()
	conn, err := p.output.SyscallConn()
	if err != nil {
		p.t.Fatal(err)
	}
	var modeErr error
	err = conn.Control(func(fd uintptr) { mode, modeErr = unix.IoctlGetTermios(int(fd), unix.TCGETS) })
	if err := errors.Join(err, modeErr); err != nil {
		p.t.Fatal(err)
	}
	return mode
}

// Send sends input as a user types or pastes it.
func (p *Terminal) Send(text string) {
	p.t.Helper()
	if _, err := io.WriteString(p.input, text); err != nil {
		p.t.Fatalf("sending %.50q: %v", text, err)
	}
}

// Await waits until the program has written want. what describes the step in the error of the test.
func (p *Terminal) Await(what, want string) {
	p.t.Helper()
	chunk := make([]byte, 64<<10)
	for !strings.Contains(p.unread, want) {
		if err := p.output.SetReadDeadline(time.Now().Add(patience)); err != nil {
			p.t.Fatal(err)
		}
		n, err := p.output.Read(chunk)
		if err != nil {
			p.t.Fatalf("%s: the program writes %q, want %q: %v", what, p.unread[max(0, len(p.unread)-2000):], want, err)
		}
		p.unread += string(chunk[:n])
	}
	end := strings.Index(p.unread, want) + len(want)
	p.Write(p.unread[:end])
	p.unread = p.unread[end:]
}
