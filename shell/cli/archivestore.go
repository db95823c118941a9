package cli

import (
	"math"
	"net/url"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/archive/s3"
)

// archiveStore contains the flags for the object store of an archive.
type archiveStore struct{ s3.Options }

func (o *archiveStore) flags(flags *pflag.FlagSet) {
	flags.StringVar(&o.CredentialsFile, "archive-credentials", "", "`FILE` with the credentials for S3 (default: the environment and ~/.aws/credentials)")
	flags.StringVar(&o.Encryption, "archive-encryption", "", "encryption by the object store: aes256, or kms:`KEY`")
}

// open returns the store at an address.
func (o *archiveStore) open(address string) (archive.Store, error) {
	u, err := url.Parse(address)
	switch {
	case err != nil:
	case u.Scheme == "file" && u.Host == "" && len(u.Path) > 1:
		return archive.Directory(filepath.FromSlash(u.Path)), nil
	case u.Scheme == "s3" && u.Host != "":
		return s3.Open(u.Host, u.Path, o.Options)
	}
	return nil, usageError("the address %q of the archive is neither s3://BUCKET/PREFIX nor file:///DIRECTORY", address)
}

// archiveOptions are the flags of start for the archive.
type archiveOptions struct {
	address, keep string
	store         archiveStore
}

func (o *archiveOptions) flags(flags *pflag.FlagSet) {
	flags.StringVar(&o.address, "archive", "", "`ADDRESS` of an archive with the history of the cluster, s3://BUCKET/PREFIX or file:///DIRECTORY, the same for all nodes")
	flags.StringVar(&o.keep, "archive-keep", "30d", "how long every moment can be restored from the archive, `DURATION`")
	o.store.flags(flags)
}

// configure sets the archive of a node.
func (o *archiveOptions) configure(config *db.Config) error {
	if o.address == "" {
		return nil
	}
	keep, err := parseTTL("archive-keep", o.keep)
	if err != nil {
		return err
	}
	if config.ArchiveKeep, err = time.ParseDuration(keep); err != nil { // never
		config.ArchiveKeep = math.MaxInt64
	}
	config.Archive, err = o.store.open(o.address)
	return err
}
