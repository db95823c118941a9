package check_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// isolated reports whether the test runs in namespaces of its own. If not, it runs the test again in such namespaces.
// They have no way to another network, and all their processes end with the test.
func isolated(t *testing.T) bool {
	const variable = "RSQLD_TEST_ISOLATED"
	if os.Getenv(variable) != "" {
		run(t, "ip", "link", "set", "lo", "up")
		run(t, "ip", "address", "add", podNetwork+"0/24", "dev", "lo")
		return true
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "--net", "--pid", "--mount-proc",
		"--kill-child", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$",
		"-test.timeout="+flag.Lookup("test.timeout").Value.String())
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), variable+"=1"), t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatalf("the test in its namespaces has ended with %v", err)
	}
	return false
}

// namespace is the namespace of the pods.
const namespace = "data"

const kubeconfig = `{apiVersion: v1, kind: Config, current-context: test, users: [{name: test, user: {token: test}}],
  clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: certs/apiserver.crt}}],
  contexts: [{name: test, context: {cluster: test, user: test, namespace: ` + namespace + `}}]}`

// unverified checks no certificate, like the probes of a kubelet.
var unverified = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}

// controlPlane is the real etcd, API server and controllers of Kubernetes. It has no scheduler.
type controlPlane struct {
	t   *testing.T
	dir string
}

func newControlPlane(t *testing.T) controlPlane {
	c := controlPlane{t, t.TempDir()}
	must(t, os.WriteFile(filepath.Join(c.dir, "kubeconfig"), []byte(kubeconfig), 0o600))
	must(t, os.WriteFile(filepath.Join(c.dir, "tokens.csv"), []byte("test,admin,1,system:masters\n"), 0o600))
	c.shell("openssl ecparam -name prime256v1 -genkey -noout -out accounts.key")
	c.serve("etcd --data-dir etcd --unsafe-no-fsync")
	c.serve(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --token-auth-file tokens.csv
		--bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none
		--service-cluster-ip-range 10.0.0.0/24 --service-account-issuer test
		--service-account-key-file accounts.key --service-account-signing-key-file accounts.key`)
	await(t, "the API server", func() bool { return request("GET", "/readyz", nil, nil) == nil })
	c.serve(`kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0
		--controllers statefulset,disruption,endpointslice,serviceaccount,pvc-protection`)
	return c
}

// serve runs a program until the test ends.
func (c controlPlane) serve(line string) {
	words := strings.Fields(line)
	cmd := exec.CommandContext(c.t.Context(), words[0], words[1:]...)
	var log strings.Builder
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, &log, &log
	must(c.t, cmd.Start())
	c.t.Cleanup(func() {
		if err := cmd.Wait(); c.t.Failed() {
			c.t.Logf("%s has ended with %v:\n%s", words[0], err, tail(log.String()))
		}
	})
}

// script returns a shell in which kubectl reaches the API server.
func (c controlPlane) script(commands string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	c.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "sh", "-ec", commands)
	cmd.Dir, cmd.WaitDelay = c.dir, time.Second
	cmd.Env = append(os.Environ(), "HOME="+c.dir, "KUBECONFIG="+filepath.Join(c.dir, "kubeconfig"))
	return cmd
}

// shell runs commands that must succeed, and returns their output.
func (c controlPlane) shell(commands string) string {
	c.t.Helper()
	out, err := c.script(commands).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s\n%v\n%s", commands, err, out)
	}
	return string(out)
}

// errOutdated means that an object has changed or vanished since it was read.
var errOutdated = errors.New("the object is outdated")

// request calls the API server, with much less processor time than kubectl. body and result may be nil.
func request(method, path string, body, result any) error {
	var sent bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&sent).Encode(body); err != nil {
			return err
		}
	}
	r, err := http.NewRequest(method, "https://127.0.0.1:6443"+path, &sent)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer test")
	r.Header.Set("Content-Type", "application/json")
	answer, err := unverified.RoundTrip(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	switch status := answer.StatusCode; {
	case err != nil:
		return err
	case status == http.StatusNotFound || status == http.StatusConflict:
		return fmt.Errorf("%s %s: %w: %s", method, path, errOutdated, text)
	case status >= http.StatusMultipleChoices:
		return fmt.Errorf("%s %s: %s", method, path, text)
	case result == nil:
		return nil
	}
	return json.Unmarshal(text, result)
}
