package durable

import (
	"errors"
	"io"
	"os"
)

// Create copies source to a new file that only its owner may read, and writes the content to also. It fails if target
// exists, and does not make it durable.
func Create(source, target string, also ...io.Writer) error {
	from, err := os.Open(source)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.OpenFile(target, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	var content io.Reader = from // without a wrapper, the kernel can copy it
	for _, w := range also {
		content = io.TeeReader(content, w)
	}
	_, err = io.Copy(to, content)
	return errors.Join(err, to.Close())
}
