package address

import "testing"

func TestWithPort(t *testing.T) {
	for address, want := range map[string]string{
		"db1": "db1:4001", "10.0.0.1": "10.0.0.1:4001", "::1": "[::1]:4001", "[::1]": "[::1]:4001",
		"db1:5": "db1:5", "[::1]:5": "[::1]:5", ":5": ":5", "4002": "4002", "http://db1": "http://db1", "": "",
	} {
		if got := WithPort(address); got != want {
			t.Errorf("%q becomes %q instead of %q", address, got, want)
		}
	}
}
