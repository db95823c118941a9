package release

import (
	"cmp"
	"runtime"
	"slices"
)

// Toolchain is a version of Go. The go command downloads it if it is not the installed one.
type Toolchain string

const (
	// Local is the toolchain that runs the test.
	Local Toolchain = ""
	// Unicode15 and Unicode17 are toolchains whose standard libraries have these editions of Unicode.
	Unicode15, Unicode17 Toolchain = "go1.26.8", "go1.27.5"
)

// String returns the version, such as go1.26.8.
func (t Toolchain) String() string { return cmp.Or(string(t), runtime.Version()) }

// Build compiles target, a main package or the path of a Go file, with the module in dir. The program has no
// information for debuggers, which takes much of the time of the linker.
func (t Toolchain) Build(dir, target, output string, flags ...string) error {
	command := slices.Concat([]string{"go", "build", "-ldflags=-s -w", "-o", output}, flags, []string{target})
	if t != Local {
		command = slices.Insert(command, 0, "env", "GOTOOLCHAIN="+string(t))
	}
	_, err := Run(dir, command[0], command[1:]...)
	return err
}

// Build compiles target with the local toolchain.
func Build(dir, target, output string, flags ...string) error {
	return Local.Build(dir, target, output, flags...)
}
