package wholefile

import (
	"fmt"
	"io"
	"os"
	"runtime"
)

// MakePrivate prepares an output for a secret. A regular file that all users can read, as a redirection creates it with
// the usual umask, gets the mode 0600. Somebody has chosen a narrower mode, so that remains. Other outputs have no
// mode, and neither has a file on Windows.
func MakePrivate(output io.Writer) error {
	file, isFile := output.(*os.File)
	if !isFile {
		return nil
	}
	info, err := file.Stat()
	if err == nil && info.Mode().IsRegular() && info.Mode()&0o004 != 0 && runtime.GOOS != "windows" {
		err = file.Chmod(0o600)
	}
	if err != nil {
		return fmt.Errorf("other users could read the secret in the file of the output (%w): "+
			"run `umask 077` before you create the file, or send the output through a pipe", err)
	}
	return nil
}
