package check_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestOrchestrator follows docs/kubernetes.md under load, and replaces all volumes. It waits only for readiness, and not
// even for minReadySeconds. The cluster must have each acknowledged write after each step.
func TestOrchestrator(t *testing.T) {
	o := newOrchestrator(t)
	if o.set.Spec.MinReadySeconds <= 30 {
		t.Error("a rolling update outruns DNS, which may be 30 s old")
	}
	token := o.follow("# Running on Kubernetes")
	o.execute(1, "sql", "-c", "create table written(id integer primary key)")
	acknowledged, stop := o.load(token)
	check := func(voters int) {
		t.Helper()
		o.awaitReady(1)
		want := acknowledged()
		for i := range o.pods {
			got := strings.Fields(o.execute(i, "sql", "--level", "linearizable", "-c", "select id from written"))
			if lost := slices.DeleteFunc(slices.Clone(want), func(id string) bool { return slices.Contains(got, id) }); len(lost) > 0 {
				t.Fatalf("%s lacks the writes %v", o.name(i), lost)
			}
		}
		if status := o.execute(0, "sql", "-c", ".status"); !strings.Contains(status, fmt.Sprintf("voters,%d\nlearners,0", voters)) {
			t.Fatalf("want %d voters:\n%s", voters, status)
		}
		t.Logf("%d pods have all %d acknowledged writes", len(o.pods), len(want))
	}
	for _, step := range []struct {
		voters int
		run    func()
	}{
		{3, func() { o.follow("## Rolling upgrade") }},
		{3, func() { o.evictAll(true) }},
		{5, func() { o.follow("## Scale up") }},
		{3, func() { o.follow("## Scale down") }},
		{3, func() { o.follow("## A lost volume") }},
	} {
		step.run()
		check(step.voters)
		before := len(acknowledged())
		o.await("further writes", func() bool { return len(acknowledged()) > before })
	}
	stop()
	check(3)
	o.follow("## Recover from a lost majority")
	check(3)
}

// kubectl matches a command of the guide with its continuation lines, and ordinal the number of a pod or a claim.
var (
	kubectl = regexp.MustCompile(`(?m)^    kubectl (.*(?:\n      .*)*)`)
	ordinal = regexp.MustCompile(`(?:rsqld-|--replicas=)(\d)`)
)

// follow acts out the commands of a section of the guide, and returns the last output of rsqld.
func (o *orchestrator) follow(heading string) (output string) {
	_, section, found := strings.Cut(o.read("../../docs/kubernetes.md"), heading+"\n")
	if !found {
		o.Fatalf("the guide has no section %q", heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	number := func(text string) int { return int(ordinal.FindStringSubmatch(text)[1][0] - '0') }
	for _, match := range kubectl.FindAllStringSubmatch(section, -1) {
		line, words := match[1], strings.Fields(match[1])
		switch inside := words[slices.Index(words, "--")+1:]; words[0] {
		case "create", "wait": // podEnv has the secret, and scale waits
		case "apply":
			o.scale(int(*o.set.Spec.Replicas))
			o.await("running pods", func() bool {
				return strings.Count(o.read(filepath.Join(o.dir, "log")), "this node waits for its cluster") >= len(o.pods)
			})
		case "exec":
			output = o.execute(number(line), inside[1:]...)
		case "run":
			output = o.execute(number(line), inside...)
		case "scale":
			o.scale(number(line))
		case "set":
			o.evictAll(false)
		case "rollout":
			o.awaitReady(1)
		case "delete":
			for _, object := range slices.Backward(words[1:]) { // a claim outlasts its pod
				if strings.HasPrefix(object, "pod/") {
					o.deletePod(number(object))
				} else {
					o.deleteVolume(number(object))
				}
			}
			o.reconcile()
		default:
			o.Fatalf("cannot act out kubectl %s", line)
		}
	}
	return output
}

// load inserts rows in the shell of an application, with the addresses that the manifest tells it. Errors do not end it.
func (o *orchestrator) load(token string) (acknowledged func() []string, stop func()) {
	addresses := regexp.MustCompile(`connect to (\S+),`).FindStringSubmatch(o.read("../kubernetes.yaml"))[1]
	ids, err := os.Create(filepath.Join(o.dir, "acknowledged"))
	o.must(err)
	defer ids.Close()
	cmd := o.command("application", "sql", "rsqld://"+token+"@"+addresses, "--keep-going", "--format", "list")
	var messages strings.Builder
	cmd.Stdout, cmd.Stderr = ids, &messages
	input, err := cmd.StdinPipe()
	o.must(err)
	o.must(cmd.Start())
	go func() {
		for id := 1; ; id++ {
			if _, err := fmt.Fprintf(input, "insert into written values(%d) returning id;\n", id); err != nil {
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	}()
	stop = sync.OnceFunc(func() {
		o.Logf("the application has ended with %v:\n%.2000s", errors.Join(cmd.Process.Kill(), cmd.Wait()), &messages)
	})
	o.Cleanup(stop)
	return func() []string {
		text := o.read(ids.Name())
		return strings.Fields(text[:strings.LastIndex(text, "\n")+1])
	}, stop
}
