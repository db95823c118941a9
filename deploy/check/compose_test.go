package check_test

import (
	"regexp"
	"slices"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// secret is a join secret.
const secret = "5f0c8e1d7a3b4926c1d0e9f8a7b6c5d4"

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
