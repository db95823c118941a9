package console

import (
	"embed"
	"io/fs"
	"net/http"

	"github.com/klauspost/compress/gzhttp"
)

//go:embed page
var files embed.FS

// Handler serves the page at / and its files below /console/, compressed if the client accepts that.
func Handler() http.Handler {
	page, err := fs.Sub(files, "page")
	if err != nil {
		panic(err) // the name is valid
	}
	server := http.FileServerFS(page)
	mux := http.NewServeMux()
	mux.Handle("GET /{$}", server)
	mux.Handle("GET /console/", http.StripPrefix("/console", server))
	return gzhttp.GzipHandler(mux)
}
