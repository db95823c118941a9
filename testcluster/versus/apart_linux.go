package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// With -apart, all parties are equally far from each other, as in a real deployment. The comparison runs in a network
// namespace of its own, with a TUN device between two addresses. A packet that is sent to farAddress returns from there
// after half of the round trip. So a server that listens at nearAddress is distant under farAddress, for TCP and UDP.
const (
	device      = "apart0"
	nearAddress = "10.9.0.1"
	farAddress  = "10.9.1.1"
)

// insideVariable is set for the process that runs in the namespace.
const insideVariable = "VERSUS_IN_NAMESPACE"

// runInNamespace runs this command again in a new network namespace, and passes signals on to it.
func runInNamespace() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	command := exec.Command(self, os.Args[1:]...)
	command.Env, command.Stdout, command.Stderr = append(os.Environ(), insideVariable+"=1"), os.Stdout, os.Stderr
	command.SysProcAttr = attributes(nil)
	command.SysProcAttr.Cloneflags = syscall.CLONE_NEWNET
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	if err := command.Start(); err != nil {
		return fmt.Errorf("-apart needs root, for a network namespace: %w", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	for {
		select {
		case err := <-ended:
			return err
		case s := <-signals:
			if err := command.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
				return err
			}
		}
	}
}

// setApart creates the device, and makes the host give its servers distant addresses. A process of its own carries the
// packets, because the clients would delay a goroutine.
func (h *host) setApart(roundTrip time.Duration) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if _, err := h.run(nil, "ip", "link", "set", "lo", "up"); err != nil {
		return fmt.Errorf("-apart needs the command ip: %w", err)
	}
	if _, err := h.serve("the carrier of packets", nil, self, "-carry", roundTrip.String()); err != nil {
		return err
	}
	err = h.await("the device "+device, func() error {
		_, err := net.InterfaceByName(device)
		return err
	})
	if err != nil {
		return err
	}
	if _, err := h.run(nil, "ip", "address", "add", nearAddress, "peer", farAddress, "dev", device); err != nil {
		return err
	}
	_, err = h.run(nil, "ip", "link", "set", device, "mtu", "9000", "txqueuelen", "5000", "up")
	h.listening, h.reached = "0.0.0.0", farAddress // which includes the loopback address of the namespace
	return err
}

// carry creates the device, and returns its packets until the process ends.
func carry(roundTrip time.Duration) error {
	tun, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("opening /dev/net/tun: %w", err)
	}
	request, err := unix.NewIfreq(device)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	runtime.LockOSThread() // the kernel may otherwise wake the thread 50 µs late
	err = errors.Join(unix.IoctlIfreq(tun, unix.TUNSETIFF, request), unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0))
	if err != nil {
		return fmt.Errorf("creating the device %s: %w", device, err)
	}
	line, buffer := delayLine{delay: roundTrip / 2}, make([]byte, 1<<16)
	for {
		var timeout *unix.Timespec
		if wait, has := line.wait(time.Now()); has {
			timeout = new(unix.NsecToTimespec(int64(wait)))
		}
		_, err := unix.Ppoll([]unix.PollFd{{Fd: int32(tun), Events: unix.POLLIN}}, timeout, nil)
		for err == nil {
			var size int
			if size, err = unix.Read(tun, buffer); err == nil {
				line.put(buffer[:size], time.Now())
			}
		}
		if err != unix.EAGAIN && err != unix.EINTR {
			return fmt.Errorf("receiving a packet: %w", err)
		}
		for packet := line.take(time.Now()); packet != nil; packet = line.take(time.Now()) {
			if _, err := unix.Write(tun, packet); err != nil {
				return fmt.Errorf("delivering a packet: %w", err)
			}
		}
	}
}
