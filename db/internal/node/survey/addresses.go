package survey

import (
	"fmt"

	"github.com/rsqld/rsqld/db/control"
)

// sharedAddresses returns a warning for each pair of members with one address. At most one of them answers there.
func (v *View) sharedAddresses() (warnings []control.Warning) {
	const remedy = "unless it is replacing that node, correct --advertise on one of them, or use `rsqld remove`"
	for i, n := range v.Nodes {
		for _, earlier := range v.Nodes[:i] {
			if n.Address != "" && n.Address == earlier.Address {
				text := fmt.Sprintf("has the same address as %s, %s", earlier.Name, n.Address)
				warnings = append(warnings, SharedAddress.warnOf(n.Name, text, remedy)...)
			}
		}
	}
	return warnings
}
