package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/control"
)

// choice is the value of a flag that accepts one of several words.
type choice struct {
	value *string
	words []string
}

// choose defines a flag that accepts one of words.
func choose(flags *pflag.FlagSet, name, value, usage string, words []string) *string {
	flags.Var(&choice{&value, words}, name, usage+": "+strings.Join(words, ", "))
	return &value
}

func (c *choice) String() string { return *c.value }
func (c *choice) Type() string   { return "word" }

// Set implements [pflag.Value].
func (c *choice) Set(value string) error {
	for _, word := range c.words {
		if strings.EqualFold(word, value) {
			*c.value = word
			return nil
		}
	}
	return fmt.Errorf("use one of %s", strings.Join(c.words, ", "))
}

// nonEmpty is the value of a flag for which an unset variable of a script must not select the default.
type nonEmpty string

func (v *nonEmpty) String() string { return string(*v) }
func (v *nonEmpty) Type() string   { return "string" }

// Set implements [pflag.Value].
func (v *nonEmpty) Set(value string) error {
	if value == "" {
		return errors.New("it must not be empty")
	}
	*v = nonEmpty(value)
	return nil
}

// single is nonEmpty for a flag that would seem to cover all its values if it were repeated.
type single struct{ *nonEmpty }

// Set implements [pflag.Value].
func (v single) Set(value string) error {
	if v.String() != "" {
		return fmt.Errorf("it already has the value %q: give only one", v)
	}
	return v.nonEmpty.Set(value)
}

// commaList is nonEmpty for a list, which a repeated flag extends.
type commaList struct{ *nonEmpty }

// Set implements [pflag.Value].
func (v commaList) Set(value string) error {
	if v.String() != "" && value != "" {
		value = v.String() + "," + value
	}
	return v.nonEmpty.Set(value)
}

// byteSize is the value of a flag in bytes, for example 512MiB.
type byteSize int64

// Set implements pflag.Value.
func (s *byteSize) Set(text string) error {
	n, err := control.ParseSize(text)
	if err == nil {
		*s = byteSize(n)
	}
	return err
}

// String implements pflag.Value.
func (s *byteSize) String() string {
	if *s == 0 {
		return ""
	}
	return strconv.FormatInt(int64(*s), 10)
}

// Type implements pflag.Value.
func (*byteSize) Type() string { return "size" }
