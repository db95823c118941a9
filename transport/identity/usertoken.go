package identity

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
)

// UserToken authenticates a client as a user. Its text is one line,
//
//	rsqld_<user>_<CA fingerprint>_<secret>_<check>
//
// whose last three parts are those of a [Token]. A client needs no other credential: the fingerprint identifies the
// cluster. The cluster stores only the SHA-256 of the secret.
type UserToken struct {
	User string
	pinned
}

const userTokenPrefix = "rsqld_"

// errUserToken is wrapped by errors about a text that is not a user's token. The message never contains the secret.
var errUserToken = errors.New("not a user's token")

// NewUserToken creates a token of a user for the cluster of an authority's certificate.
func NewUserToken(user string, ca *x509.Certificate) (UserToken, error) {
	if err := CheckName(user); err != nil {
		return UserToken{}, err
	}
	return UserToken{user, newPinned(ca)}, nil
}

// String returns the text of the token, including the secret.
func (t UserToken) String() string {
	return userTokenPrefix + strings.Join(append([]string{t.User}, t.parts()...), "_")
}

// ParseUserToken parses a token. It ignores surrounding white space.
func ParseUserToken(text string) (UserToken, error) {
	fail := func(format string, args ...any) (UserToken, error) {
		return UserToken{}, fmt.Errorf("%w: "+format, append([]any{errUserToken}, args...)...)
	}
	text = strings.TrimSpace(text)
	rest, is := strings.CutPrefix(text, userTokenPrefix)
	if !is {
		if strings.HasPrefix(text, tokenPrefix+"-") {
			return fail("it is a join token for nodes: create a user's token with `rsqld user token`")
		}
		return fail("it does not begin with %s", userTokenPrefix)
	}
	parts := strings.Split(rest, "_")
	if len(parts) < 4 {
		return fail("it has %d parts joined by _ instead of 5: was it copied completely?", len(parts)+1)
	}
	first := len(parts) - 3 // a user's name may contain _
	token := UserToken{User: strings.Join(parts[:first], "_")}
	if err := CheckName(token.User); err != nil {
		return fail("%w", err)
	}
	if problem := token.parse(parts[first:]); problem != "" {
		return fail("%s", problem)
	}
	return token, nil
}

// ParseUserSecret returns a token with the secret of a user, which is the next to last part of a token's text. It identifies
// no cluster, so only a node can use it.
func ParseUserSecret(user, secret string) (UserToken, error) {
	token := UserToken{User: user}
	if err := CheckName(user); err != nil {
		return UserToken{}, fmt.Errorf("%w: %w", errUserToken, err)
	}
	if problem := decodePart(token.secret[:], secret); problem != "" {
		return UserToken{}, fmt.Errorf("%w: its secret %s", errUserToken, problem)
	}
	return token, nil
}

// Complete gives a token of ParseUserSecret the fingerprint of a cluster, which is the part before the secret in the
// text of a token. It leaves other tokens as they are.
func (t UserToken) Complete(fingerprint string) (UserToken, error) {
	if t.fingerprint != [16]byte{} {
		return t, nil
	}
	if problem := decodePart(t.fingerprint[:], fingerprint); problem != "" {
		return UserToken{}, fmt.Errorf("the fingerprint %s: it is the last field but two of a token", problem)
	}
	return t, nil
}

// Secret returns the secret that the client sends to a node of the cluster.
func (t UserToken) Secret() []byte { return t.secret[:] }

// UserTokenHash returns the hash of a secret that the cluster stores.
func UserTokenHash(secret []byte) [32]byte { return sha256.Sum256(secret) }

// Credential returns a credential that contains the token.
func (t UserToken) Credential() *Credential { return &Credential{Name: t.User, token: &t} }
