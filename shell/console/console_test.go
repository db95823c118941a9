package console

import (
	"io/fs"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// maxBytes limits what a browser downloads.
const maxBytes = 180_000

// foreign matches what the content security policy refuses, and addresses of other hosts.
var foreign = regexp.MustCompile(`<script>| style=| on[a-z]+="|innerHTML|insertAdjacentHTML|eval\(|https?://[^/]*\.(com|org|net|io)\b`)

// The page is small, and contains neither inline code nor addresses of other hosts, except for the name space of SVG.
func TestFiles(t *testing.T) {
	bytes := 0
	err := fs.WalkDir(files, "page", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, name)
		path := strings.NewReplacer("page/index.html", "/", "page/", "/console/").Replace(name)
		request := httptest.NewRequest("GET", path, nil)
		request.Header.Set("Accept-Encoding", "gzip")
		download := httptest.NewRecorder()
		Handler().ServeHTTP(download, request)
		if download.Code != http.StatusOK {
			t.Errorf("%s: %d", name, download.Code)
		}
		bytes += download.Body.Len()
		if found := foreign.FindString(strings.ReplaceAll(string(text), "http://www.w3.org/2000/svg", "")); found != "" {
			t.Errorf("%s contains %s", name, found)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if bytes > maxBytes {
		t.Errorf("the page has %d bytes; the limit is %d", bytes, maxBytes)
	}
}

var variable = regexp.MustCompile(`--([a-z-]+): (#[0-9a-f]+);`)

// brightness returns the relative luminance of a color such as #fff or #18202c, as WCAG 2.2 defines it.
func brightness(t *testing.T, text string) float64 {
	t.Helper()
	digits, channels := text[1:], [3]float64{}
	if len(digits) == 3 {
		digits = string([]byte{digits[0], digits[0], digits[1], digits[1], digits[2], digits[2]})
	}
	for i := range channels {
		value, err := strconv.ParseUint(digits[2*i:2*i+2], 16, 8)
		if err != nil {
			t.Fatal(err)
		}
		channels[i] = float64(value) / 255
		if channels[i] <= 0.04045 {
			channels[i] /= 12.92
		} else {
			channels[i] = math.Pow((channels[i]+0.055)/1.055, 2.4)
		}
	}
	return 0.2126*channels[0] + 0.7152*channels[1] + 0.0722*channels[2]
}

// The colors of both modes have the contrast that WCAG AA requires: 4.5 for texts, and 3 for the shapes of the pictures and of
// input fields.
func TestContrast(t *testing.T) {
	text, err := fs.ReadFile(files, "page/style.css")
	if err != nil {
		t.Fatal(err)
	}
	colors := make(map[string][]string) // in light and in dark mode
	for _, found := range variable.FindAllStringSubmatch(string(text), -1) {
		colors[found[1]] = append(colors[found[1]], found[2])
	}
	check := func(front, back string, least float64) {
		for mode := range 2 {
			a, b := brightness(t, colors[front][mode]), brightness(t, colors[back][mode])
			if contrast := (max(a, b) + 0.05) / (min(a, b) + 0.05); contrast < least {
				t.Errorf("mode %d: the contrast of %s on %s is %.2f, less than %v", mode, front, back, contrast, least)
			}
		}
	}
	for _, back := range []string{"panel", "sunk"} {
		for _, front := range []string{"text", "quiet", "accent", "good", "fair", "bad"} {
			check(front, back, 4.5)
		}
		check("edge", back, 3)
	}
	check("edge", "disc", 3)
	check("text", "bad-back", 4.5)
	check("text", "mark", 4.5)
	check("on-accent", "accent", 4.5)
}

// The handler serves the page and all files that it refers to.
func TestHandler(t *testing.T) {
	get := func(path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		Handler().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		return w
	}
	page := get("/")
	if page.Code != http.StatusOK || !strings.HasPrefix(page.Header().Get("Content-Type"), "text/html") {
		t.Fatalf("/: %d %v", page.Code, page.Header())
	}
	for _, found := range regexp.MustCompile(`(?:src|href)="([^"#]*)"`).FindAllStringSubmatch(page.Body.String(), -1) {
		// An absolute path would leave the prefix at which a proxy serves the page.
		if file := get("/" + found[1]); file.Code != http.StatusOK || strings.HasPrefix(found[1], "/") {
			t.Errorf("%s: %d", found[1], file.Code)
		}
	}
	if missing := get("/console/missing"); missing.Code != http.StatusNotFound {
		t.Errorf("a missing file: %d", missing.Code)
	}
}
