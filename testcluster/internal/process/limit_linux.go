package process

import "fmt"

// LimitDescriptors limits the open files of the process from its next start on. It sets the hard limit too, because a Go program
// raises the soft one.
func (p *Process) LimitDescriptors(most int) *Process {
	p.wrapper = []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, most), "sh"}
	return p
}
