package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/transport/client"
)

// Beside each login, a file keeps the IP addresses at which its nodes were reached, so that commands work while DNS
// fails. A wrong address does no harm, because the credential verifies the node.

// hostsSuffix follows the name of the login in that of the file. Each line has a host:port and an IP address.
const hostsSuffix = ".hosts"

func (l logins) hostsPath(name string) string { return filepath.Join(string(l), name+hostsSuffix) }

// recallHosts tells the driver where the nodes of a login were reached.
func (l logins) recallHosts(name string) {
	text, _ := userfile.ReadFile(l.hostsPath(name)) // it is only a cache, which keepHosts replaces
	for line := range strings.Lines(string(text)) {
		address, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if ip, err := netip.ParseAddr(rest); err == nil {
			client.Remember(address, ip)
		}
	}
}

// keepHosts updates the file after a connection. It leaves a read-only directory as it is.
func (l logins) keepHosts(name string) error {
	stored, err := l.load(name)
	if err != nil {
		return err
	}
	var text strings.Builder
	for address := range strings.SplitSeq(stored.Address, ",") {
		for _, ip := range slices.Backward(client.Worked(address)) {
			fmt.Fprintln(&text, address, ip)
		}
	}
	before, err := userfile.ReadFile(l.hostsPath(name))
	if (err == nil || errors.Is(err, fs.ErrNotExist)) && string(before) == text.String() {
		return nil
	}
	err = replaceFile(l.hostsPath(name), text.String())
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return nil
	}
	return err
}

// keepHosts only warns of an error, because the command can do its work.
func (e *Environment) keepHosts(login string) {
	if err := e.logins.keepHosts(login); err != nil {
		fmt.Fprintf(e.Stderr, "warning: the login %s will not work without DNS: %v\n", login, err)
	}
}
