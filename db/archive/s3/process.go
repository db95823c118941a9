package s3

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// lastingKeysTime is how long keys without an expiration are used. A node runs for months, and they may be replaced.
const lastingKeysTime = 15 * time.Minute

// process is a credentials.Provider that runs the credential_process of a profile. The client's own one reads the profile by
// other rules than the AWS tools, and knows no quotation marks.
type process struct {
	credentials.Expiry
	command string
}

func (p *process) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

func (p *process) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	words, err := splitCommand(p.command)
	if err != nil {
		return credentials.Value{}, err
	}
	output, err := exec.Command(words[0], words[1:]...).Output()
	if exit, is := errors.AsType[*exec.ExitError](err); is && len(exit.Stderr) > 0 {
		err = fmt.Errorf("%w: %.500q", err, strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return credentials.Value{}, fmt.Errorf("running the credential_process: %w", err)
	}
	var keys struct {
		AccessKeyID, SecretAccessKey, SessionToken string
		Expiration                                 time.Time
	}
	if err := json.Unmarshal(output, &keys); err != nil {
		return credentials.Value{}, fmt.Errorf("reading the output of the credential_process: %w", err)
	}
	if keys.Expiration.IsZero() {
		p.SetExpiration(time.Now().Add(lastingKeysTime), 0)
	} else {
		p.SetExpiration(keys.Expiration, credentials.DefaultExpiryWindow)
	}
	return credentials.Value{AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
		Expiration: keys.Expiration, SignerType: credentials.SignatureV4}, nil
}

// splitCommand returns at least one word. It knows the quotation marks and backslashes of a POSIX shell, and expands nothing. On
// Windows, a backslash separates directories.
func splitCommand(command string) (words []string, err error) {
	var word []byte
	var quote byte
	begun := false
	for i := 0; i < len(command); i++ {
		switch c := command[i]; {
		case c == '\\' && runtime.GOOS != "windows" && i+1 < len(command) &&
			(quote == 0 || quote == '"' && strings.ContainsAny(command[i+1:i+2], `"\`)):
			i++
			word, begun = append(word, command[i]), true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, begun = c, true
		case quote != 0 || c != ' ' && c != '\t':
			word, begun = append(word, c), true
		case begun:
			words, word, begun = append(words, string(word)), nil, false
		}
	}
	if begun {
		words = append(words, string(word))
	}
	if quote != 0 || words == nil {
		return nil, errors.New("the credential_process is empty or lacks a closing quotation mark")
	}
	return words, nil
}
