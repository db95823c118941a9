package check_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// secret is a join secret.
const secret = "5f0c8e1d7a3b4926c1d0e9f8a7b6c5d4"

// decode decodes a document of the Kubernetes manifest. Unknown fields are errors.
func decode(t *testing.T, document string, object any) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(document), object); err != nil {
		t.Fatalf("%v in\n%s", err, document)
	}
}

// namespace is the namespace of the pods.
const namespace = "data"

// manifest returns the objects of the Kubernetes manifest.
func manifest(t *testing.T) (headless, http corev1.Service, budget policyv1.PodDisruptionBudget, set appsv1.StatefulSet) {
	t.Helper()
	text, err := os.ReadFile("../kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	documents := strings.Split(string(text), "\n---\n")
	if len(documents) != 4 {
		t.Fatalf("the manifest has %d documents, want 4", len(documents))
	}
	for i, object := range []any{&headless, &http, &budget, &set} {
		decode(t, documents[i], object)
	}
	return headless, http, budget, set
}

// dnsNames returns the names by which pods reach a service, or a pod of one. Only the first is limited to the own namespace
// (kubernetes.io/docs/concepts/services-networking/dns-pod-service).
func dnsNames(short string) []string {
	return []string{short, short + "." + namespace, short + "." + namespace + ".svc", short + "." + namespace + ".svc.cluster.local"}
}

// TestKubernetesNames proves that a node advertises a name that all namespaces resolve, and accepts each of its names in HTTP.
func TestKubernetesNames(t *testing.T) {
	headless, http, _, set := manifest(t)
	env := make(map[string]string)
	for _, variable := range podEnv(t, set.Spec.Template.Spec.Containers[0].Env, "rsqld-1") {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	own, advertised := dnsNames("rsqld-1."+headless.Name), strings.TrimSuffix(env["RSQLD_ADVERTISE"], ":4001")
	if !slices.Contains(own[1:], advertised) {
		t.Errorf("other namespaces do not resolve %q", advertised)
	}
	for _, name := range append(own, dnsNames(http.Name)...) {
		if name != advertised && !slices.Contains(strings.Split(env["RSQLD_HTTP_HOST"], ","), name) {
			t.Errorf("%s is missing in RSQLD_HTTP_HOST=%s", name, env["RSQLD_HTTP_HOST"])
		}
	}
}

// TestKubernetes proves that the manifest contains only fields that Kubernetes has, that its objects refer to each other, and
// that its settings and the commands in its comment result in a cluster.
func TestKubernetes(t *testing.T) {
	headless, http, budget, set := manifest(t)
	pod := set.Spec.Template
	for _, selector := range []map[string]string{headless.Spec.Selector, http.Spec.Selector, budget.Spec.Selector.MatchLabels, set.Spec.Selector.MatchLabels} {
		if len(selector) != 1 || selector["app"] != pod.Labels["app"] {
			t.Errorf("the selector %v does not select the pods, which have %v", selector, pod.Labels)
		}
	}
	if headless.Name != set.Spec.ServiceName {
		t.Errorf("the set uses the service %q, want %q", set.Spec.ServiceName, headless.Name)
	}
	var names []string
	for i := range *set.Spec.Replicas {
		names = append(names, set.Name+"-"+string(rune('0'+i))+"."+headless.Name)
	}
	startCluster(t, "../kubernetes.yaml", regexp.MustCompile(`(?m)^# +kubectl exec (\S+) -- (.+)`), names, func(name string) []string {
		return podEnv(t, pod.Spec.Containers[0].Env, strings.TrimSuffix(name, "."+headless.Name))
	})
}

// podEnv returns the environment of a pod.
func podEnv(t *testing.T, variables []corev1.EnvVar, name string) (env []string) {
	t.Helper()
	var earlier []string // Kubernetes replaces only references to earlier variables
	for _, v := range variables {
		value := strings.NewReplacer(earlier...).Replace(v.Value)
		if from := v.ValueFrom; from != nil {
			switch {
			case from.FieldRef != nil && from.FieldRef.FieldPath == "metadata.name":
				value = name
			case from.FieldRef != nil && from.FieldRef.FieldPath == "metadata.namespace":
				value = namespace
			case from.SecretKeyRef != nil && from.SecretKeyRef.Key == "join-secret":
				value = secret
			default:
				t.Fatalf("the variable %s has an unknown source", v.Name)
			}
		}
		env, earlier = append(env, v.Name+"="+value), append(earlier, "$("+v.Name+")", value)
	}
	return env
}

// compose returns the project of the compose file.
func compose(t *testing.T) *types.Project {
	t.Helper()
	project, err := loader.LoadWithContext(t.Context(), types.ConfigDetails{
		ConfigFiles: []types.ConfigFile{{Filename: "../compose.yaml"}}, Environment: types.Mapping{"RSQLD_JOIN_SECRET": secret},
	}, func(o *loader.Options) { o.SetProjectName("rsqld", true) })
	if err != nil {
		t.Fatal(err)
	}
	return project
}

// TestComposeOptions proves that the nodes start again after a restart of Docker, and can write to /tmp.
func TestComposeOptions(t *testing.T) {
	for name, service := range compose(t).Services {
		if service.Restart != types.RestartPolicyUnlessStopped {
			t.Errorf("%s has the restart policy %q", name, service.Restart)
		}
		if service.Environment["RSQLD_HTTP_INSECURE"] == nil || service.Ports[0].HostIP != "127.0.0.1" {
			t.Errorf("%s must accept plain HTTP from this machine, and only from it", name)
		}
		if !slices.Contains(service.Tmpfs, "/tmp:mode=1777") {
			t.Errorf("%s has the temporary file systems %q", name, service.Tmpfs)
		}
	}
}

// TestCompose proves that the compose file contains only valid fields, and that its settings and the commands in its comment
// result in a cluster.
func TestCompose(t *testing.T) {
	project := compose(t)
	names := project.ServiceNames()
	slices.Sort(names)
	startCluster(t, "../compose.yaml", regexp.MustCompile(`(?m)^# +docker compose exec (\S+) (.+)`), names, func(name string) (env []string) {
		for key, value := range project.Services[name].Environment {
			env = append(env, key+"="+*value)
		}
		return env
	})
}
