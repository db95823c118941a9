package s3

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/logging"

	"github.com/rsqld/rsqld/db/userfile"
)

// awsTools reads the environment variables and the files of the AWS tools with the AWS SDK.
type awsTools struct {
	file      string            // the only file, if it is set
	transport http.RoundTripper // nil selects that of the SDK
	logger    *slog.Logger
}

// load returns the present settings. It sends no request.
func (t *awsTools) load(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	if err := t.checkFiles(); err != nil {
		return aws.Config{}, fmt.Errorf("reading the credentials for the archive: %w", err)
	}
	log := func(_ logging.Classification, format string, args ...any) {
		t.logger.Warn("the AWS SDK reports a problem", "message", fmt.Sprintf(format, args...))
	}
	options = append(options, config.WithLogger(logging.LoggerFunc(log)))
	if t.transport != nil {
		options = append(options, config.WithHTTPClient(&http.Client{Transport: t.transport}))
	}
	if t.file != "" {
		only := []string{t.file}
		options = append(options, config.WithSharedConfigFiles(only), config.WithSharedCredentialsFiles(only),
			config.WithSharedConfigProfile(profileName())) // a named profile precedes the keys in the environment
	}
	settings, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return settings, fmt.Errorf("reading the AWS_… variables and the profile [%s] in %s: %w",
			profileName(), cmp.Or(t.file, "the files of the AWS tools"), err)
	}
	return settings, nil
}

func profileName() string {
	return cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), "default")
}

func credentialsPath() string {
	return cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename())
}

// checkFiles refuses the files that the SDK would take for empty ones. It would then continue with another identity or
// another endpoint. The usual files need not be readable, because a service often has no access to its HOME.
func (t *awsTools) checkFiles() error {
	paths := []string{t.file}
	if t.file == "" {
		paths = []string{
			cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename()),
			credentialsPath(),
		}
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil && t.file != "" {
			return userfile.HideSecret(err)
		}
		// Such a file begins with a section or a comment in ASCII. A byte order mark and gzip (0x1f) do not.
		if len(content) > 0 && (content[0] >= utf8.RuneSelf || content[0] == 0x1f) {
			return fmt.Errorf("%s is not plain text: save it as UTF-8 without a byte order mark, "+
				"and do not compress it", path)
		}
	}
	return nil
}

// endpointOf returns the endpoint of S3 in the order of the AWS tools: the variables, then the profile.
func (t *awsTools) endpointOf(ctx context.Context, settings aws.Config) string {
	endpoint := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
	for _, source := range settings.ConfigSources {
		if profile, is := source.(config.SharedConfig); is {
			service := profile.Services.ServiceValues["s3"]["endpoint_url"]
			endpoint = cmp.Or(endpoint, service, t.endpointBesideKeys(ctx), profile.BaseEndpoint)
		}
	}
	return cmp.Or(endpoint, defaultEndpoint)
}

// endpointBesideKeys returns the endpoint_url of the profile in the file of credentials, or "". The SDK drops it if the
// other file has that profile too, and the requests would then go to Amazon.
func (t *awsTools) endpointBesideKeys(ctx context.Context) string {
	profile, err := config.LoadSharedConfigProfile(ctx, profileName(), func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles, o.CredentialsFiles = []string{}, []string{cmp.Or(t.file, credentialsPath())}
	})
	if err != nil { // load has accepted the files, so this one has no such profile of its own
		return ""
	}
	return profile.BaseEndpoint
}

// usesDualStack reports whether the variables, or else the profile, select Amazon's hosts for IPv6.
func usesDualStack(settings aws.Config) bool {
	var state aws.DualStackEndpointState
	for _, source := range settings.ConfigSources {
		switch source := source.(type) {
		case config.EnvConfig:
			state = cmp.Or(source.UseDualStackEndpoint, state)
		case config.SharedConfig:
			state = cmp.Or(state, source.UseDualStackEndpoint)
		}
	}
	return state == aws.DualStackEndpointStateEnabled
}
