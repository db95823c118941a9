package address

import (
	"net"
	"net/netip"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// WithPort adds the default port to a host without one.
func WithPort(address string) string {
	host := strings.TrimSuffix(strings.TrimPrefix(address, "["), "]")
	_, err := netip.ParseAddr(host)
	isName := !strings.ContainsAny(address, ":/[] ") && strings.Trim(address, "0123456789") != ""
	if err == nil || isName {
		return net.JoinHostPort(host, driver.DefaultPort)
	}
	return address
}

// Host returns the host of HOST:PORT, and "" for any other text.
func Host(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// Port returns the port of HOST:PORT, and "" for any other text.
func Port(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// IsName reports whether the host of an address is a name rather than an IP address.
func IsName(address string) bool {
	_, err := netip.ParseAddr(Host(address))
	return err != nil
}

// IsNetwork reports whether other machines can use an address, judging by its text. A host name counts even if this
// machine resolves it to loopback, as Debian does with its own.
func IsNetwork(address string) bool {
	host := Host(address)
	return host != "" && host != "localhost" && !net.ParseIP(host).IsLoopback()
}
