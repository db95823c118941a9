package model

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// settingValue is the type of a setting.
type settingValue interface {
	// parse stores the value of a command. Its error is the result of an entry, so the text must stay.
	parse(text string) error
	// String lists the valid values for help.
	String() string
}

// choice is one of some words. set receives its position.
type choice struct {
	set   func(int)
	words []string
}

func oneOf(set func(int), words ...string) choice { return choice{set, words} }

func onOff(field *bool) choice { return oneOf(func(i int) { *field = i == 0 }, "on", "off") }

func (c choice) String() string { return strings.Join(c.words, ", ") }

func (c choice) parse(text string) error {
	i, last := slices.Index(c.words, text), len(c.words)-1
	switch {
	case i >= 0:
		c.set(i)
		return nil
	case last == 1:
		return fmt.Errorf("%q is neither %s nor %s", text, c.words[0], c.words[1])
	}
	return fmt.Errorf("%q is none of %s and %s", text, strings.Join(c.words[:last], ", "), c.words[last])
}

type number struct {
	field          *int64
	least, largest int64
}

func (n number) String() string {
	if n.largest == unbounded {
		return fmt.Sprint(n.least, " or more")
	}
	return fmt.Sprint(n.least, " to ", n.largest)
}

func (n number) parse(text string) (err error) {
	*n.field, err = strconv.ParseInt(text, 10, 64)
	switch {
	case err == nil && n.least <= *n.field && *n.field <= n.largest:
		return nil
	case n.largest == unbounded:
		return fmt.Errorf("%q is not a whole number of at least %d", text, n.least)
	}
	return fmt.Errorf("%q is not a whole number from %d to %d", text, n.least, n.largest)
}

// byteSize is a number that users may write with a unit.
type byteSize struct{ number }

type duration struct {
	field *time.Duration
	least time.Duration
}

func (d duration) String() string {
	return strings.Replace(d.least.String(), "m0s", "m", 1) + " or more"
}

func (d duration) parse(text string) (err error) {
	if *d.field, err = time.ParseDuration(text); err != nil || *d.field < d.least {
		return fmt.Errorf("%q is not a duration of at least %v: write 90s, 10m or 1h30m", text, d.least)
	}
	return nil
}

// nodeNames is a list of nodes. It is stored without spaces around its commas.
type nodeNames struct{ field *string }

func (nodeNames) String() string { return "names or ids" }

func (n nodeNames) parse(text string) error {
	names := strings.Split(text, ",")
	if len(names) > raft.MaxMembers {
		return fmt.Errorf("%d names are too many: a cluster has at most %d members", len(names), raft.MaxMembers)
	}
	for i := range names {
		names[i] = strings.Trim(names[i], " ")
		switch {
		case names[i] == "":
			return fmt.Errorf("%q contains an empty name: write n1,n2", text)
		case slices.Contains(names[:i], names[i]):
			return fmt.Errorf("%q contains %q twice: name each node once", text, names[i])
		}
	}
	*n.field = strings.Join(names, ",")
	return nil
}
