package cli

import "testing"

func TestProxyUsage(t *testing.T) {
	for says, args := range map[string][]string{
		`":4000" is no loopback`:        {"--listen", ":4000"},
		`"0.0.0.0:4000" is no loopback`: {"--listen", "0.0.0.0:4000"},
		"has no credential":             {"rsqld://127.0.0.1/?cred=admin.pem"},
		"selects its database":          {"--addr", "rsqld://127.0.0.1/shop"},
		"two addresses":                 {"--addr", "127.0.0.1", "127.0.0.2"},
		"port":                          {"127.0.0.1:0"},
		"at least 96 MiB":               {"--memory", "1MiB"},
		"negative":                      {"--wait=-1s"},
		"--wait is zero":                {"--wait=0"},
		"the fingerprint has 3":         {"--fingerprint", "abc"},
		"given as the fingerprint":      {"--fingerprint", "a_b"},
	} {
		newWorld(append([]string{"proxy"}, args...)...).expect(t, exitUsage, "", says)
	}
}
