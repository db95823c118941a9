package check_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// TestKubernetes runs the commands of docs/kubernetes.md under load, with the real kubectl, API server and controllers,
// and replaces all volumes. The cluster must have each acknowledged write after each step.
func TestKubernetes(t *testing.T) {
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin") // for ip
	need(t, "kubernetes", "etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "openssl", "ip", "unshare")
	if !isolated(t) {
		return
	}
	g := guide{controlPlane: newControlPlane(t)}
	must(t, os.WriteFile(filepath.Join(g.dir, "kubernetes.yaml"), []byte(read(t, "../kubernetes.yaml")), 0o600))
	g.applyOverRelease()
	g.shell(`kubectl create namespace ` + namespace + `
		kubectl label namespace ` + namespace + ` pod-security.kubernetes.io/enforce=restricted`)
	g.kubelet = newKubelet(t)

	creation := g.commands("# Running on Kubernetes")
	commented := regexp.MustCompile(`(?m)^# +(kubectl .*)`)
	for _, found := range commented.FindAllStringSubmatch(read(t, "../kubernetes.yaml"), -1) {
		if !slices.Contains(strings.Split(creation, "\n"), found[1]) {
			t.Errorf("the guide lacks this command of the manifest: %s", found[1])
		}
	}
	token := g.follow(creation)
	g.checkNames()
	g.execute("rsqld-1", "sql", "-c", "create table written(id integer primary key)")
	acknowledged, stop := g.load(token)
	check := func(voters int) {
		t.Helper()
		want := acknowledged()
		for i := range voters {
			name := fmt.Sprint("rsqld-", i)
			got := strings.Fields(g.execute(name, "sql", "--level", "linearizable", "-c", "select id from written"))
			lost := slices.DeleteFunc(slices.Clone(want), func(id string) bool { return slices.Contains(got, id) })
			if len(lost) > 0 {
				t.Fatalf("%s lacks the writes %v", name, lost)
			}
		}
		status := g.execute("rsqld-0", "sql", "-c", ".status")
		if !strings.Contains(status, fmt.Sprintf("voters,%d\nlearners,0", voters)) {
			t.Fatalf("want %d voters:\n%s", voters, status)
		}
		t.Logf("%d pods have all %d acknowledged writes", voters, len(want))
	}
	for _, step := range []struct {
		voters int
		run    func()
	}{
		{3, g.upgrade},
		{3, g.replaceVolumes},
		{5, func() { g.follow(g.commands("## Scale up")) }},
		{3, func() { g.follow(g.commands("## Scale down")) }},
	} {
		step.run()
		check(step.voters)
		before := len(acknowledged())
		await(t, "further writes", func() bool { return len(acknowledged()) > before })
	}
	stop()
	check(3)
	g.follow(g.commands("## Recover from a lost majority"))
	check(3)
}

// guide is a user of docs/kubernetes.md.
type guide struct {
	controlPlane
	kubelet *kubelet
}

// applyOverRelease proves that both kinds of `kubectl apply` accept the manifest where that of 0.4.0 is in use.
func (g guide) applyOverRelease() {
	released := run(g.t, "git", "show", "e8b2c897ed619ff8df95ab39688aac941b53b5d9:deploy/kubernetes.yaml")
	must(g.t, os.WriteFile(filepath.Join(g.dir, "released.yaml"), []byte(released), 0o600))
	patch := g.commands("## On Kubernetes")
	for serverSide, first := range map[string]string{"false": "", "true": patch} {
		strategy := g.shell(strings.ReplaceAll(`kubectl() { command kubectl --namespace server-SIDE "$@"; }
			apply() { kubectl apply --server-side=SIDE --validate=strict -f "$1"; }
			{
				kubectl create namespace server-SIDE
				apply released.yaml
				`+first+`
				apply kubernetes.yaml
				apply kubernetes.yaml
			} >/dev/null
			kubectl get statefulset/rsqld -o jsonpath={.spec.updateStrategy}`, "SIDE", serverSide))
		if strategy != `{"type":"OnDelete"}` {
			g.t.Errorf("with --server-side=%s, the strategy is %s", serverSide, strategy)
		}
	}
}

// commands returns the commands in a section of the guide.
func (g guide) commands(heading string) (script string) {
	pages := read(g.t, "../../docs/kubernetes.md") + "\n#" + read(g.t, "../../docs/old-releases.md")
	_, section, _ := strings.Cut(pages, heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		if command, is := strings.CutPrefix(line, "    "); is {
			script += command
		}
	}
	if script == "" {
		g.t.Fatalf("the guide has no commands in a section %q", heading)
	}
	return script
}

// follow runs commands in a shell, except `kubectl exec`, for which the kubelet lacks the protocol. It returns the
// output of the last of those.
func (g guide) follow(script string) (output string) {
	g.t.Helper()
	var pending string
	for line := range strings.Lines(script) {
		if !strings.HasPrefix(line, "kubectl exec ") {
			pending += line
			continue
		}
		g.shell(pending)
		pending = ""
		words := strings.Fields(line) // kubectl exec POD -- rsqld VERB …
		if words[5] == "init" {
			g.awaitRunning()
		}
		output = g.execute(words[2], words[5:]...)
	}
	g.shell(pending)
	return output
}

// awaitRunning waits until all pods of a new cluster wait for it, and can resolve each other's names.
func (g guide) awaitRunning() {
	for i := range *g.set().Spec.Replicas {
		name := fmt.Sprint("rsqld-", i)
		await(g.t, name+" to wait for its cluster", func() bool {
			return g.kubelet.find(name) != nil && g.kubelet.resolves(name) &&
				strings.Contains(read(g.t, g.kubelet.log(name)), "this node waits for its cluster")
		})
	}
	time.Sleep(hostsCacheTime)
}

// execute runs rsqld in a pod, and returns its standard output.
func (g guide) execute(name string, args ...string) string {
	g.t.Helper()
	p := g.kubelet.find(name)
	if p == nil {
		g.t.Fatalf("%s does not run", name)
	}
	cmd := g.kubelet.image.command(p.root, p.env, args...)
	var messages strings.Builder
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		g.t.Fatalf("%q in %s: %v\n%s%s", args, name, err, out, &messages)
	}
	return strings.TrimSpace(string(out))
}

// checkNames proves that the service for HTTP has all pods, and that a node accepts each of its names in HTTP and
// advertises one that all namespaces resolve.
func (g guide) checkNames() {
	await(g.t, "the endpoints of rsqld-http", func() bool {
		ready, err := endpoints("rsqld-http")
		must(g.t, err)
		return len(ready) == 3
	})
	own, nodes := dnsNames("rsqld-1.rsqld"), g.execute("rsqld-0", "nodes")
	if !slices.ContainsFunc(own[1:], func(name string) bool { return strings.Contains(nodes, name+":4001") }) {
		g.t.Errorf("other namespaces do not resolve the address of rsqld-1:\n%s", nodes)
	}
	status := func(host string) int {
		r, err := http.NewRequest("GET", "https://"+g.kubelet.find("rsqld-1").ip+":4001/v1/user", nil)
		must(g.t, err)
		r.Host = host + ":4001"
		answer, err := unverified.RoundTrip(r)
		must(g.t, err)
		must(g.t, answer.Body.Close())
		return answer.StatusCode
	}
	if got := status("other.example.net"); got != http.StatusMisdirectedRequest {
		g.t.Errorf("a request for an unknown name has status %d", got)
	}
	for _, name := range append(own, dnsNames("rsqld-http")...) {
		if got := status(name); got != http.StatusUnauthorized {
			g.t.Errorf("a request for %s without a token has status %d", name, got)
		}
	}
}

func (g guide) pods() []corev1.Pod {
	var list corev1.PodList
	must(g.t, request("GET", core+"/pods", nil, &list))
	return list.Items
}

func (g guide) set() (set appsv1.StatefulSet) {
	must(g.t, request("GET", "/apis/apps/v1/namespaces/"+namespace+"/statefulsets/rsqld", nil, &set))
	return set
}

// upgrade begins the upgrade while a pod hangs. No pod may stop before that one is ready again. The script does not
// pause, so only the budget and the probe protect the cluster.
func (g guide) upgrade() {
	hanging, before := g.kubelet.find("rsqld-1").process.Process, g.pods()
	must(g.t, hanging.Signal(syscall.SIGSTOP))
	g.shell(`kubectl wait poddisruptionbudget/rsqld --for=jsonpath={.status.currentHealthy}=2 --timeout=1h`)

	log, err := os.Create(filepath.Join(g.dir, "upgrade.log"))
	must(g.t, err)
	defer log.Close()
	script := g.script(`sleep() { echo "$1" >>pauses; command sleep 0.5; }` + "\n" + g.commands("## Rolling upgrade"))
	script.Stdout, script.Stderr = log, log
	must(g.t, script.Start())
	await(g.t, "a refused eviction, and the controller to see the image", func() bool {
		refused := strings.Contains(read(g.t, log.Name()), "would violate the pod's disruption budget")
		set := g.set()
		for i, now := range g.pods() {
			if now.UID != before[i].UID || now.DeletionTimestamp != nil {
				g.t.Fatalf("%s was stopped while rsqld-1 is not ready:\n%s", before[i].Name, read(g.t, log.Name()))
			}
		}
		return refused && set.Status.ObservedGeneration == set.Generation
	})
	must(g.t, hanging.Signal(syscall.SIGCONT))
	if err := script.Wait(); err != nil {
		g.t.Fatalf("the upgrade has ended with %v:\n%s", err, read(g.t, log.Name()))
	}

	for _, p := range g.pods() {
		if image := p.Spec.Containers[0].Image; image != "rsqld:VERSION" || !isReady(p) {
			g.t.Errorf("the upgrade leaves %s with %s and %v", p.Name, image, p.Status.Conditions)
		}
	}
	const dnsSeconds = 30
	outlasted := 0
	for pause := range strings.FieldsSeq(read(g.t, filepath.Join(g.dir, "pauses"))) {
		seconds, err := strconv.Atoi(pause)
		must(g.t, err)
		if seconds > dnsSeconds {
			outlasted++
		}
	}
	if outlasted != len(before) {
		g.t.Errorf("the upgrade waits for DNS after %d of %d pods", outlasted, len(before))
	}
}

// replaceVolumes replaces each volume as early as the guide permits.
func (g guide) replaceVolumes() {
	for _, name := range []string{"rsqld-2", "rsqld-1", "rsqld-0"} {
		before := g.kubelet.find(name)
		g.follow(strings.ReplaceAll(g.commands("## A lost volume"), "rsqld-1", name))
		if now := g.kubelet.find(name); now == nil || maps.Equal(now.volumes, before.volumes) {
			g.t.Fatalf("%s does not run with a new volume", name)
		}
	}
}

// load inserts rows in the shell of an application, with the addresses that the manifest names. Errors do not end it.
func (g guide) load(token string) (acknowledged func() []string, stop func()) {
	addresses := regexp.MustCompile(`connect to (\S+),`).FindStringSubmatch(read(g.t, "../kubernetes.yaml"))[1]
	ids, err := os.Create(filepath.Join(g.dir, "acknowledged"))
	must(g.t, err)
	defer ids.Close()
	root, err := g.kubelet.image.unpack()
	must(g.t, err)
	cmd := g.kubelet.image.command(root, nil, "sql", "rsqld://"+token+"@"+addresses, "--keep-going", "--format", "list")
	var messages strings.Builder
	cmd.Stdout, cmd.Stderr = ids, &messages
	input, err := cmd.StdinPipe()
	must(g.t, err)
	must(g.t, cmd.Start())
	go func() {
		for id := 1; ; id++ {
			if _, err := fmt.Fprintf(input, "insert into written values(%d) returning id;\n", id); err != nil {
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	}()
	stop = sync.OnceFunc(func() {
		g.t.Logf("the application has ended with %v:\n%.2000s", errors.Join(cmd.Process.Kill(), cmd.Wait()), &messages)
	})
	g.t.Cleanup(stop)
	return func() []string {
		text := read(g.t, ids.Name())
		return strings.Fields(text[:strings.LastIndex(text, "\n")+1])
	}, stop
}
