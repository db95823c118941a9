package check_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
)

// orchestrator acts as Kubernetes for the manifest. A pod is a process of bin/rsqld in a root directory of its own, at a
// new loopback address. DNS is a hosts file, which the processes cache for some seconds.
type orchestrator struct {
	*testing.T
	set            appsv1.StatefulSet
	maxUnavailable int
	// imageEnv and imageArgs are from the Containerfile.
	imageEnv, imageArgs []string
	dir                 string
	// pods contains nil for a pod that is being replaced. started counts all that have run.
	pods    []*pod
	started int
}

type pod struct {
	ip      string
	process *exec.Cmd
}

func newOrchestrator(t *testing.T) *orchestrator {
	_, _, budget, set := manifest(t)
	o := &orchestrator{T: t, set: set, maxUnavailable: budget.Spec.MaxUnavailable.IntValue(), dir: t.TempDir()}
	for line := range strings.Lines(o.read("../Containerfile")) {
		if variables, is := strings.CutPrefix(line, "ENV "); is {
			o.imageEnv = strings.Fields(variables)
		} else if args, is := strings.CutPrefix(line, "CMD "); is {
			o.must(json.Unmarshal([]byte(args), &o.imageArgs))
		}
	}
	o.must(os.WriteFile(filepath.Join(o.dir, "rsqld"), []byte(o.read("../../bin/rsqld")), 0o755))
	// Nothing listens at this address, so the name of a missing pod is not looked up elsewhere.
	o.must(os.WriteFile(filepath.Join(o.dir, "resolv.conf"), []byte("nameserver 127.0.78.254\n"), 0o644))
	o.publish()
	t.Cleanup(func() {
		o.scale(0)
		if t.Failed() {
			t.Log(o.read(filepath.Join(o.dir, "log")))
		}
	})
	return o
}

func (o *orchestrator) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

func (o *orchestrator) read(path string) string {
	text, err := os.ReadFile(path)
	o.must(err)
	return string(text)
}

func (o *orchestrator) name(i int) string { return fmt.Sprintf("%s-%d", o.set.Name, i) }

// publish gives the names of the pods their addresses.
func (o *orchestrator) publish() {
	var hosts strings.Builder
	for i, p := range o.pods {
		if p != nil {
			fmt.Fprintln(&hosts, p.ip, strings.Join(dnsNames(o.name(i)+"."+o.set.Spec.ServiceName), " "))
		}
	}
	o.must(os.WriteFile(filepath.Join(o.dir, "hosts"), []byte(hosts.String()), 0o644))
}

// command returns a process of the image. Its files, with the volume, last until deleteVolume.
func (o *orchestrator) command(name string, args ...string) *exec.Cmd {
	root := filepath.Join(o.dir, name)
	if _, err := os.Stat(root); err != nil {
		for _, mount := range o.set.Spec.Template.Spec.Containers[0].VolumeMounts {
			o.must(os.MkdirAll(filepath.Join(root, mount.MountPath), 0o755))
		}
		for _, file := range []string{"usr/bin/rsqld", "etc/hosts", "etc/resolv.conf"} {
			o.must(os.MkdirAll(filepath.Join(root, filepath.Dir(file)), 0o755))
			o.must(os.Link(filepath.Join(o.dir, filepath.Base(file)), filepath.Join(root, file)))
		}
	}
	cmd := exec.Command("/usr/bin/rsqld", args...)
	cmd.Dir, cmd.Env = "/", slices.Concat(o.imageEnv, podEnv(o.T, o.set.Spec.Template.Spec.Containers[0].Env, name))
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Chroot: root, Cloneflags: syscall.CLONE_NEWUSER,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 65532, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 65532, HostID: os.Getgid(), Size: 1}},
	}
	return cmd
}

// execute runs a command with the files of a pod, and returns its standard output.
func (o *orchestrator) execute(i int, args ...string) string {
	o.Helper()
	cmd := o.command(o.name(i), args...)
	var messages strings.Builder
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		o.Fatalf("%q in %s: %v\n%s%s", args, o.name(i), err, out, &messages)
	}
	return strings.TrimSpace(string(out))
}

// reconcile starts the missing pods.
func (o *orchestrator) reconcile() {
	args := o.set.Spec.Template.Spec.Containers[0].Args
	if args == nil {
		args = o.imageArgs
	}
	log, err := os.OpenFile(filepath.Join(o.dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	o.must(err)
	defer log.Close()
	var fresh []*pod
	for i := range o.pods {
		if o.pods[i] == nil {
			o.started++
			o.pods[i] = &pod{fmt.Sprint("127.0.78.", o.started), o.command(o.name(i), args...)}
			fresh = append(fresh, o.pods[i])
		}
	}
	o.publish()
	for _, p := range fresh {
		p.process.Env = append(p.process.Env, "RSQLD_LISTEN="+p.ip+":4001") // all pods share one network
		p.process.Stdout, p.process.Stderr = log, log
		o.must(p.process.Start())
	}
}

// deletePod ends a pod, which must take less than its grace period.
func (o *orchestrator) deletePod(i int) {
	const removed = 3 // an exit code
	cmd := o.pods[i].process
	o.pods[i] = nil
	o.must(cmd.Process.Signal(syscall.SIGTERM))
	grace := time.Duration(*o.set.Spec.Template.Spec.TerminationGracePeriodSeconds) * time.Second
	defer time.AfterFunc(grace, func() { _ = cmd.Process.Kill() }).Stop() // Wait reports it
	if err := cmd.Wait(); err != nil && cmd.ProcessState.ExitCode() != removed {
		o.Errorf("%s has ended with %v", o.name(i), err)
	}
}

func (o *orchestrator) deleteVolume(i int) { o.must(os.RemoveAll(filepath.Join(o.dir, o.name(i)))) }

func (o *orchestrator) scale(replicas int) {
	for i := len(o.pods) - 1; i >= replicas; i-- {
		if o.pods[i] != nil {
			o.deletePod(i)
		}
		o.pods = o.pods[:i]
	}
	o.pods = append(o.pods, make([]*pod, replicas-len(o.pods))...)
	o.reconcile()
}

// await waits for a condition. Its limit only ends a hang.
func (o *orchestrator) await(what string, done func() bool) {
	o.Helper()
	for end := time.Now().Add(2 * time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			o.Fatalf("waited two minutes for %s", what)
		}
	}
}

// awaitReady probes until fewer pods than a limit are unready. Like the kubelet, it checks no certificate.
func (o *orchestrator) awaitReady(limit int) {
	o.Helper()
	probe := o.set.Spec.Template.Spec.Containers[0].ReadinessProbe
	client := http.Client{
		Timeout:   time.Duration(max(probe.TimeoutSeconds, 1)) * time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
	}
	o.await("ready pods", func() bool {
		unready := 0
		for _, p := range o.pods {
			answer, err := client.Get(fmt.Sprintf("%s://%s:4001%s", probe.HTTPGet.Scheme, p.ip, probe.HTTPGet.Path))
			if err != nil || answer.Body.Close() != nil || answer.StatusCode != http.StatusOK {
				unready++
			}
		}
		return unready < limit
	})
}

// evictAll replaces each pod as early as the budget permits.
func (o *orchestrator) evictAll(withVolumes bool) {
	for i := range slices.Backward(o.pods) {
		o.awaitReady(o.maxUnavailable)
		o.deletePod(i)
		if withVolumes {
			o.deleteVolume(i)
		}
		o.reconcile()
	}
}
