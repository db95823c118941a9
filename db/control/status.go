package control

import (
	"context"
	"maps"
	"slices"
)

// StatusValue is a row of the verb status.
type StatusValue struct {
	Key   string `column:"key"`
	Value string `column:"value"`
}

// Status describes the session's node and database, with the keys that the shell's .status shows. The key of a setting
// is its name after "setting.". The node's warnings are "warning.1", "warning.2" and so on.
func (c Client) Status(ctx context.Context) (map[string]string, error) {
	list, err := Query[StatusValue](ctx, c, "status")
	if err != nil {
		return nil, err
	}
	values := make(map[string]string)
	for _, v := range list {
		values[v.Key] = v.Value
	}
	return values, nil
}

// HealthLine is a row of the verb health: first "ok", and then the warnings.
type HealthLine struct {
	Text string `column:"health"`
}

// Health returns an error unless the session's node is ready. A ready node may still have warnings.
func (c Client) Health(ctx context.Context) (warnings []string, err error) {
	lines, err := Query[HealthLine](ctx, c, "health")
	for _, line := range lines[min(1, len(lines)):] {
		warnings = append(warnings, line.Text)
	}
	return warnings, err
}

// Setting is a setting of the cluster.
type Setting struct {
	Name  string `column:"setting"`
	Value string `column:"value"`
}

// Set changes all given settings or none, and returns their new values. An empty value selects the default.
func (c Client) Set(ctx context.Context, settings map[string]string) ([]Setting, error) {
	var args []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		args = append(args, name+"="+settings[name])
	}
	return Query[Setting](ctx, c, "set", args...)
}
