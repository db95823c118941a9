package rqlite

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
)

// maxSpools limits the downloads that have a temporary file.
const maxSpools = 2

// download sends a file so that the client notices if it is cut. That needs a Content-Length or chunks. HTTP/1.0, which
// nginx speaks with its servers by default, has no chunks, so a file of unknown length is first written to the disk.
type download struct {
	call         *call
	media        string
	isCompressed bool
	// hasLength reports that length is set before the first Write.
	hasLength bool
	length    int64
	isBegun   bool
}

// exporter writes a file, and returns the log index of its content.
type exporter func(io.Writer) (index uint64, err error)

// send returns an error only if no part of the response was written.
func (d *download) send(export exporter) (err error) {
	if d.hasLength || d.call.request.ProtoAtLeast(1, 1) {
		err = d.encode(d, export)
	} else {
		err = d.spool(export)
	}
	if err != nil && d.isBegun {
		d.call.Logger.Warn("sending a backup over HTTP", "err", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

func (d *download) encode(w io.Writer, export exporter) error {
	if !d.isCompressed {
		_, err := export(w)
		return err
	}
	compressed := gzip.NewWriter(w)
	if _, err := export(compressed); err != nil {
		return err
	}
	return compressed.Close()
}

// spool sends the file from a temporary one.
func (d *download) spool(export exporter) error {
	const remedy = "HTTP/1.1 needs none (in nginx: proxy_http_version 1.1)"
	defer d.call.spools.Add(-1)
	if d.call.spools.Add(1) > maxSpools {
		return &httpError{http.StatusServiceUnavailable, "too many downloads have a temporary file; " + remedy}
	}
	file, err := os.CreateTemp(d.call.TempDir, "rsqld-download-")
	if err != nil {
		return fmt.Errorf("creating a temporary file: %w; %s", err, remedy)
	}
	isRemoved := os.Remove(file.Name()) == nil // so that a crash leaves no rows; Windows removes no open file
	defer func() {
		err := file.Close()
		if !isRemoved {
			err = errors.Join(err, os.Remove(file.Name()))
		}
		if err != nil {
			d.call.Logger.Warn("removing the temporary file of a download", "err", err)
		}
	}()
	if err := d.encode(file, export); err != nil {
		return d.call.explainTemp(err)
	}
	d.hasLength = true
	d.length, err = file.Seek(0, io.SeekCurrent)
	if err == nil {
		_, err = io.Copy(d, io.NewSectionReader(file, 0, d.length))
	}
	return err
}

// Write writes a part of the body.
func (d *download) Write(p []byte) (int, error) {
	if !d.isBegun {
		d.isBegun = true
		d.call.Header().Set("Content-Type", d.media)
		if d.hasLength {
			d.call.Header().Set("Content-Length", strconv.FormatInt(d.length, 10))
		}
	}
	return d.call.Write(p)
}
