package check_test

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const (
	// podNetwork begins the addresses of pods. Kubernetes refuses loopback addresses for them.
	podNetwork = "10.1.0."
	core       = "/api/v1/namespaces/" + namespace
	machine    = "machine"
)

// kubelet is the part of Kubernetes that would need a container engine: it schedules, runs and probes the pods that the
// controllers create, keeps their volumes, and publishes their names. It never decides which pods exist.
type kubelet struct {
	image image
	// dir contains the volumes that are not in use, and a log for each name of a pod.
	dir string

	mu      sync.Mutex
	pods    map[types.UID]*pod
	started int
	hosts   string
}

// pod is a process at an address of its own.
type pod struct {
	name, ip, root string
	env            []string
	process        *exec.Cmd
	exited         chan struct{}
	// volumes maps the mount points to the places of the volumes in kubelet.dir.
	volumes map[string]string
}

func newKubelet(t *testing.T) *kubelet {
	k := &kubelet{image: newImage(t), dir: t.TempDir(), pods: make(map[types.UID]*pod)}
	logs := http.NewServeMux()
	logs.HandleFunc("/containerLogs/{namespace}/{pod}/", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, k.log(r.PathValue("pod")))
	})
	server := httptest.NewTLSServer(logs)
	node := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: machine}}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(server.Listener.Addr().(*net.TCPAddr).Port)
	must(t, request("POST", "/api/v1/nodes", node, nil))

	var loop sync.WaitGroup
	loop.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
			// The next round reads an outdated object again, and the API server ends with the context.
			if err := k.sync(); err != nil && !errors.Is(err, errOutdated) && t.Context().Err() == nil {
				t.Errorf("the kubelet stops: %v", err)
				return
			}
		}
	})
	t.Cleanup(func() {
		loop.Wait()
		server.Close()
		for _, p := range k.pods {
			if err := p.process.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
				t.Error(err)
			}
			if <-p.exited; t.Failed() {
				t.Logf("--- log of %s\n%s", p.name, tail(read(t, k.log(p.name))))
			}
		}
	})
	return k
}

func (k *kubelet) log(name string) string { return filepath.Join(k.dir, name+".log") }

// find returns the pod that has a name now, or nil.
func (k *kubelet) find(name string) *pod {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.pods {
		if p.name == name {
			return p
		}
	}
	return nil
}

func (k *kubelet) sync() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var list corev1.PodList
	if err := request("GET", core+"/pods", nil, &list); err != nil {
		return err
	}
	// The API server deletes a completed pod without asking the kubelet.
	for uid, p := range k.pods {
		if !slices.ContainsFunc(list.Items, func(object corev1.Pod) bool { return object.UID == uid }) {
			delete(k.pods, uid)
			if !p.hasExited() {
				return fmt.Errorf("%s was deleted while it runs", p.name)
			}
			if err := p.unmount(); err != nil {
				return err
			}
		}
	}
	for _, object := range list.Items {
		var err error
		switch p := k.pods[object.UID]; {
		case object.DeletionTimestamp != nil:
			err = k.terminate(&object)
		case p == nil:
			err = k.start(&object)
		default:
			err = p.report(&object)
		}
		if err != nil {
			return fmt.Errorf("pod %s: %w", object.Name, err)
		}
	}
	return k.publish()
}

// start schedules a pod as soon as it has its claims, and then runs it.
func (k *kubelet) start(object *corev1.Pod) (err error) {
	claims := make(map[string]string)
	for _, volume := range object.Spec.Volumes {
		if source := volume.PersistentVolumeClaim; source != nil {
			var claim corev1.PersistentVolumeClaim
			err := request("GET", core+"/persistentvolumeclaims/"+source.ClaimName, nil, &claim)
			if errors.Is(err, errOutdated) || claim.DeletionTimestamp != nil {
				return nil
			} else if err != nil {
				return err
			}
			claims[volume.Name] = filepath.Join(k.dir, string(claim.UID))
		}
	}
	if object.Spec.NodeName == "" {
		binding := corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: object.Name, UID: object.UID}}
		binding.Target.Name = machine
		return request("POST", core+"/pods/"+object.Name+"/binding", binding, nil)
	}
	k.started++
	p := &pod{name: object.Name, ip: fmt.Sprint(podNetwork, k.started), exited: make(chan struct{})}
	if p.env, err = environment(object); err != nil {
		return err
	}
	if p.root, err = k.image.unpack(); err != nil {
		return err
	}
	container := object.Spec.Containers[0]
	if err := p.mount(container.VolumeMounts, claims); err != nil {
		return err
	}
	log, err := os.OpenFile(k.log(p.name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	p.process = k.image.command(p.root, p.env, container.Args...)
	p.process.Env = append(p.process.Env, "RSQLD_LISTEN="+p.ip+":4001") // all pods share one network
	p.process.Stdout, p.process.Stderr = log, log
	if err := p.process.Start(); err != nil {
		return err
	}
	go func() {
		_ = p.process.Wait() // check reads the result from ProcessState
		close(p.exited)
	}()
	k.pods[object.UID] = p
	return nil
}

// terminate ends a deleted pod, which must take less than its grace period.
func (k *kubelet) terminate(object *corev1.Pod) error {
	if p := k.pods[object.UID]; p != nil {
		if err := p.process.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return err
		}
		select {
		case <-p.exited:
		case <-time.After(time.Duration(*object.Spec.TerminationGracePeriodSeconds) * time.Second):
			return errors.New("it has not ended within its grace period")
		}
		delete(k.pods, object.UID)
		if err := errors.Join(p.check(), p.unmount()); err != nil {
			return err
		}
	}
	options := metav1.NewDeleteOptions(0)
	options.Preconditions = metav1.NewUIDPreconditions(string(object.UID))
	return request("DELETE", core+"/pods/"+object.Name, options, nil)
}

// dnsNames returns the names by which pods reach a service, or a pod of one. Only the first is limited to the own
// namespace (kubernetes.io/docs/concepts/services-networking/dns-pod-service).
func dnsNames(short string) []string {
	long := short + "." + namespace
	return []string{short, long, long + ".svc", long + ".svc.cluster.local"}
}

// endpoints returns the pods to which the controller directs a service.
func endpoints(service string) (ready []discoveryv1.Endpoint, err error) {
	var list discoveryv1.EndpointSliceList
	err = request("GET", "/apis/discovery.k8s.io/v1/namespaces/"+namespace+"/endpointslices?labelSelector="+
		discoveryv1.LabelServiceName+"%3D"+service, nil, &list)
	for _, slice := range list.Items {
		for _, endpoint := range slice.Endpoints {
			if *endpoint.Conditions.Ready {
				ready = append(ready, endpoint)
			}
		}
	}
	return ready, err
}

// publish acts as DNS for the pods of the headless service.
func (k *kubelet) publish() error {
	const service = "rsqld"
	ready, err := endpoints(service)
	if err != nil {
		return err
	}
	var lines []string
	for _, e := range ready {
		if e.Hostname != nil {
			lines = append(lines, e.Addresses[0]+" "+strings.Join(dnsNames(*e.Hostname+"."+service), " ")+"\n")
		}
	}
	slices.Sort(lines)
	if hosts := strings.Join(lines, ""); hosts != k.hosts {
		k.hosts = hosts
		return k.image.setHosts(hosts)
	}
	return nil
}

// hostsCacheTime is how long Go's resolver ignores a change of /etc/hosts.
const hostsCacheTime = 5 * time.Second

// resolves reports whether the name of a pod is published.
func (k *kubelet) resolves(name string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return strings.Contains(k.hosts, " "+name+".")
}

// environment returns the variables of a pod.
func environment(object *corev1.Pod) (env []string, err error) {
	var earlier []string // Kubernetes replaces only references to earlier variables
	for _, v := range object.Spec.Containers[0].Env {
		value := strings.NewReplacer(earlier...).Replace(v.Value)
		switch from := v.ValueFrom; {
		case from == nil:
		case from.FieldRef != nil && from.FieldRef.FieldPath == "metadata.name":
			value = object.Name
		case from.FieldRef != nil && from.FieldRef.FieldPath == "metadata.namespace":
			value = object.Namespace
		case from.SecretKeyRef != nil:
			var secret corev1.Secret
			if err := request("GET", core+"/secrets/"+from.SecretKeyRef.Name, nil, &secret); err != nil {
				return nil, fmt.Errorf("the variable %s: %v", v.Name, err)
			}
			value = string(secret.Data[from.SecretKeyRef.Key])
		default:
			return nil, fmt.Errorf("the variable %s has an unknown source", v.Name)
		}
		env, earlier = append(env, v.Name+"="+value), append(earlier, "$("+v.Name+")", value)
	}
	return env, nil
}

// mount moves the volumes of claims into the root. claims contains their directories by the names of the volumes.
func (p *pod) mount(mounts []corev1.VolumeMount, claims map[string]string) error {
	p.volumes = make(map[string]string)
	for _, mount := range mounts {
		if volume, claimed := claims[mount.Name]; claimed {
			p.volumes[mount.MountPath] = volume
			point := filepath.Join(p.root, mount.MountPath)
			if err := errors.Join(os.MkdirAll(volume, 0o755), os.Rename(volume, point)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *pod) unmount() (err error) {
	for point, volume := range p.volumes {
		err = errors.Join(err, os.Rename(filepath.Join(p.root, point), volume))
	}
	return err
}

func (p *pod) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// check returns an error if the process has failed. No step of the guide makes that necessary, so none is restarted.
func (p *pod) check() error {
	const removed = 3
	if p.hasExited() && !p.process.ProcessState.Success() && p.process.ProcessState.ExitCode() != removed {
		return fmt.Errorf("it has ended with %v", p.process.ProcessState)
	}
	return nil
}

// report probes the pod and updates its status.
func (p *pod) report(object *corev1.Pod) error {
	if err := p.check(); err != nil {
		return err
	}
	container, phase, ready := object.Spec.Containers[0], corev1.PodRunning, corev1.ConditionFalse
	var state corev1.ContainerState
	switch {
	case object.Spec.RestartPolicy != corev1.RestartPolicyNever:
		if p.probe(container) {
			ready = corev1.ConditionTrue
		}
	case !p.hasExited():
		return nil // kubectl would attach to a running pod, and this kubelet serves only logs
	default:
		phase = corev1.PodSucceeded
		state.Terminated = &corev1.ContainerStateTerminated{ExitCode: int32(p.process.ProcessState.ExitCode())}
	}
	if object.Status.Phase == phase && isReady(*object) == (ready == corev1.ConditionTrue) {
		return nil
	}
	object.Status.Phase, object.Status.PodIP, object.Status.PodIPs = phase, p.ip, []corev1.PodIP{{IP: p.ip}}
	object.Status.Conditions = []corev1.PodCondition{
		{Type: corev1.PodReady, Status: ready, LastTransitionTime: metav1.Now()},
	}
	object.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: container.Name, Image: container.Image, Ready: ready == corev1.ConditionTrue, State: state},
	}
	return request("PUT", core+"/pods/"+object.Name+"/status", object, nil)
}

// probe runs the readiness probe once. A real kubelet waits for several failures.
func (p *pod) probe(container corev1.Container) bool {
	probe := container.ReadinessProbe
	port := probe.HTTPGet.Port.IntVal
	for _, named := range container.Ports {
		if named.Name == probe.HTTPGet.Port.StrVal {
			port = named.ContainerPort
		}
	}
	client := http.Client{Timeout: time.Duration(probe.TimeoutSeconds) * time.Second, Transport: unverified}
	answer, err := client.Get(fmt.Sprintf("%s://%s:%d%s", probe.HTTPGet.Scheme, p.ip, port, probe.HTTPGet.Path))
	return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
}

func isReady(object corev1.Pod) bool {
	return slices.ContainsFunc(object.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}
