package sqlite

import "os"

// fileID identifies a file regardless of its names.
type fileID struct{ info os.FileInfo }

// identify returns the file that has a name, or ErrReplaced if there is none.
func identify(path string) (*fileID, error) {
	info, err := os.Stat(path)
	if os.IsNotExist(err) {
		return nil, ErrReplaced
	}
	return &fileID{info}, err
}

func (f *fileID) is(other *fileID) bool { return os.SameFile(f.info, other.info) }
