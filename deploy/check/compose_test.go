package check_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// secret is a join secret.
const secret = "5f0c8e1d7a3b4926c1d0e9f8a7b6c5d4"

// compose returns the project of the compose file, with further files.
func compose(t *testing.T, overrides ...types.ConfigFile) *types.Project {
	t.Helper()
	project, err := loader.LoadWithContext(t.Context(), types.ConfigDetails{
		ConfigFiles: append([]types.ConfigFile{{Filename: "../compose.yaml"}}, overrides...),
		Environment: types.Mapping{"RSQLD_JOIN_SECRET": secret, "RSQLD_TOKEN": "token"},
	}, func(o *loader.Options) { o.SetProjectName("rsqld", true) })
	if err != nil {
		t.Fatal(err)
	}
	return project
}

// TestComposeOptions proves that the nodes start again after a restart of Docker, and have /tmp on a disk.
func TestComposeOptions(t *testing.T) {
	for name, service := range compose(t).Services {
		if service.Restart != types.RestartPolicyUnlessStopped {
			t.Errorf("%s has the restart policy %q", name, service.Restart)
		}
		if service.Environment["RSQLD_HTTP_INSECURE"] == nil || service.Ports[0].HostIP != "127.0.0.1" {
			t.Errorf("%s must accept plain HTTP from this machine, and only from it", name)
		}
		isTmp := func(v types.ServiceVolumeConfig) bool { return v.Target == "/tmp" && v.Type == types.VolumeTypeVolume }
		if len(service.Tmpfs) > 0 || !slices.ContainsFunc(service.Volumes, isTmp) {
			t.Errorf("%s has the temporary file systems %q and the volumes %v", name, service.Tmpfs, service.Volumes)
		}
	}
}

// TestCompose proves that the compose file contains only valid fields, and that its settings and the commands in its
// comment result in a cluster.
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

// TestComposeApplication proves that the manual's example is valid, and connects an application with all nodes.
func TestComposeApplication(t *testing.T) {
	_, example, _ := strings.Cut(read(t, "../../docs/proxy.md"), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	services := compose(t, types.ConfigFile{Filename: "compose.override.yaml", Content: []byte(example)}).Services
	if nodes := strings.Join(compose(t).ServiceNames(), ","); !slices.Contains(services["proxy"].Command, nodes) {
		t.Errorf("the proxy has the command %q, and the nodes are %s", services["proxy"].Command, nodes)
	}
	// A container that restarts gets a new network, so neither of the two may own the one that they share.
	for _, name := range []string{"proxy", "shop"} {
		if s := services[name]; s.NetworkMode != "service:network" || len(s.Ports) > 0 {
			t.Errorf("%s has the network %q and the ports %v", name, s.NetworkMode, s.Ports)
		}
	}
	if len(services["network"].Ports) == 0 {
		t.Error("the owner of the network publishes no port")
	}
}
