package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
)

// addressesFile contains the IP addresses at which members with host names were reached. A node needs it only while DNS fails.
const addressesFile = "addresses.json"

// Addresses returns what SaveAddresses has stored, or nil.
func (d *Dir) Addresses() (known map[string][]netip.Addr, err error) {
	content, err := os.ReadFile(d.File(addressesFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &known)
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", d.File(addressesFile), err)
	}
	return known, nil
}

// SaveAddresses stores the IP addresses of members, by host:port.
func (d *Dir) SaveAddresses(known map[string][]netip.Addr) error {
	content, err := json.MarshalIndent(known, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding %s: %w", addressesFile, err)
	}
	return d.Replace(addressesFile, append(content, '\n'))
}
