package launch

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// As a child, this program prints to both streams, and fails at the end of its input.
func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "child" {
		fmt.Print("result")
		fmt.Fprint(os.Stderr, "complaint")
		if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
			panic(err)
		}
		os.Exit(3)
	}
	m.Run()
}

func TestOutput(t *testing.T) {
	output, err := Output(exec.Command(os.Args[0], "child"))
	exit, failed := errors.AsType[*exec.ExitError](err)
	if output != "result" || !failed || exit.ExitCode() != 3 || !strings.HasSuffix(err.Error(), ": complaint") {
		t.Errorf("got %q, %v", output, err)
	}
}

func TestProcessEndsWithTest(t *testing.T) {
	command := exec.Command(os.Args[0], "child")
	input, err := command.StdinPipe()
	check(t, err)
	defer input.Close()
	var p *Process
	t.Run("owner", func(t *testing.T) {
		p = Spawn(t, command)
		p.Await(t, "both streams", func() error {
			if log := p.Log.String(); log != "resultcomplaint" {
				return errors.New(log)
			}
			return nil
		})
	})
	if p.State() == nil {
		t.Error("the process still runs")
	}
}
