package tabular

import "io"

// Source returns the text of a file from its beginning. After an error, a reader must repeat it.
type Source func() io.Reader

// watchedSource keeps the first error of all readers of a Source. A pass that only tries a reading takes each error
// for evidence against that reading, so it must not be the only one to see an error of the disk.
type watchedSource struct {
	source Source
	err    error
}

func (s *watchedSource) open() io.Reader { return watchedReader{s.source(), s} }

type watchedReader struct {
	reader io.Reader
	source *watchedSource
}

func (r watchedReader) Read(p []byte) (int, error) {
	n, err := r.reader.Read(p)
	if err != io.EOF && r.source.err == nil {
		r.source.err = err
	}
	return n, err
}
