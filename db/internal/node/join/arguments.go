package join

import (
	"crypto/x509"
	"fmt"
	"os"
	"strings"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/transport/identity"
)

// readToken returns the join token of Config.Token, which is the token itself or @FILE, or no token if text is empty.
func readToken(text string) (token identity.Token, err error) {
	if text == "" {
		return token, nil
	}
	content, err := readArgument(text)
	if err != nil {
		return token, fmt.Errorf("%w: reading the join token: %w; `rsqld token` prints one", fault.ErrUsage, err)
	}
	token, err = identity.ParseToken(content)
	if err == nil {
		return token, nil
	}
	if _, missing := os.Stat(text); missing == nil {
		return token, fmt.Errorf("%w: %s is a file, not a join token: write @%[2]s to read it", fault.ErrUsage, text)
	}
	return token, fmt.Errorf("%w: %v", fault.ErrUsage, err)
}

// IsForeignToken reports whether Config.Token is a token of another CA. A member needs no token, so its file may be
// gone.
func IsForeignToken(text string, ca *x509.Certificate) bool {
	token, err := readToken(text)
	return text != "" && err == nil && !token.Matches(ca.Raw)
}

// ReadSecret returns the join secret of Config.JoinSecret, which is the secret itself or @FILE, or no secret if text is
// empty.
func ReadSecret(text string) (secret identity.Secret, err error) {
	if text == "" {
		return secret, nil
	}
	if text, err = readArgument(text); err != nil {
		return secret, fmt.Errorf("%w: reading the join secret: %w", fault.ErrUsage, err)
	}
	if secret, err = identity.ParseSecret(text); err != nil {
		return secret, fmt.Errorf("%w: %v", fault.ErrUsage, err)
	}
	return secret, nil
}

// readArgument returns the content of a file if text is @FILE, and otherwise text.
func readArgument(text string) (string, error) {
	name, isFile := strings.CutPrefix(text, "@")
	if !isFile {
		return text, nil
	}
	content, err := userfile.ReadSecret(name)
	return string(content), err
}
