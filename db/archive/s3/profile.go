package s3

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/ini.v1"

	"github.com/rsqld/rsqld/db/userfile"
)

// profile is the section that AWS_PROFILE selects in the files of the AWS tools. The client reads it only for SSO.
type profile struct {
	name     string
	exists   bool
	settings map[string]string
	// unreadable contains the errors of default files that this user may not read. A service often has no access to its HOME.
	unreadable error
}

// readProfile reads the profile from a file, or from ~/.aws/config and ~/.aws/credentials if file is empty.
func readProfile(file string) (*profile, error) {
	p := &profile{name: cmp.Or(os.Getenv("AWS_PROFILE"), "default"), settings: make(map[string]string)}
	paths := []string{file}
	if file == "" {
		paths = []string{awsFile("AWS_CONFIG_FILE", "config"), awsFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")}
	}
	for _, path := range paths {
		text, err := userfile.ReadSecret(path)
		switch {
		case file == "" && errors.Is(err, fs.ErrNotExist):
		case file == "" && err != nil:
			p.unreadable = errors.Join(p.unreadable, err)
		case err != nil:
			return nil, fmt.Errorf("reading the credentials for the archive: %w", err)
		default:
			content, err := ini.LoadSources(iniOptions, protectValues(text))
			if err != nil {
				return nil, fmt.Errorf("reading %s: %w", path, err)
			}
			p.add(content)
		}
	}
	return p, nil
}

// awsFile returns the path of a file of the AWS tools. It is empty if there is no home directory.
func awsFile(variable, name string) string {
	if home, err := os.UserHomeDir(); err == nil {
		return cmp.Or(os.Getenv(variable), filepath.Join(home, ".aws", name))
	}
	return os.Getenv(variable)
}

// keySettings are valid only together, so all of them come from one section.
var keySettings = []string{"aws_access_key_id", "aws_secret_access_key", "aws_session_token", "aws_security_token"}

// add adds the settings in a file.
func (p *profile) add(content *ini.File) {
	if section, err := content.GetSection(p.name); err == nil {
		p.addSection(content, section)
	}
	for _, section := range findSections(content, "profile", p.name) {
		p.addSection(content, section)
	}
}

// addSection adds the settings in a section of a file. Those for S3 alone have precedence.
func (p *profile) addSection(content *ini.File, section *ini.Section) {
	p.exists = true
	values := section.KeysHash()
	_, hasKeys := values["aws_access_key_id"]
	for _, key := range keySettings {
		if hasKeys {
			delete(p.settings, key)
		} else if p.settings["aws_access_key_id"] != "" {
			delete(values, key)
		}
	}
	for key, value := range values {
		p.settings[key] = plainValue(value)
		if key == "credential_process" { // its quotation marks enclose words
			p.settings[key] = strings.TrimPrefix(value, guard)
		}
	}
	nested := section.Key("s3").NestedValues()
	for _, services := range findSections(content, "services", p.settings["services"]) {
		nested = append(nested, services.Key("s3").NestedValues()...)
	}
	for _, line := range nested {
		key, value, _ := strings.Cut(line, "=")
		p.settings[strings.ToLower(strings.TrimSpace(key))] = plainValue(value)
	}
}

// hasCredentials reports whether the profile is meant to provide credentials.
func (p *profile) hasCredentials() bool {
	for key := range p.settings {
		if key == "aws_access_key_id" || key == "aws_secret_access_key" || key == "credential_process" || key == "role_arn" || strings.HasPrefix(key, "sso_") {
			return true
		}
	}
	return false
}

// usesProcess reports whether the credential_process is the only source of the profile. The others have precedence.
func (p *profile) usesProcess() bool {
	for key, value := range p.settings {
		if value != "" && (key == "aws_access_key_id" || key == "aws_secret_access_key" || strings.HasPrefix(key, "sso_")) {
			return false
		}
	}
	return p.settings["credential_process"] != ""
}
