package page

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// patience limits each wait of a test. It is much longer than any of them takes.
const patience = 30 * time.Second

// browser is a tab of a real Chromium.
type browser struct {
	*testing.T
	ctx context.Context
	// mayFail is set while requests of the page may fail.
	mayFail atomic.Bool
}

// startBrowser starts Chromium. An error in the console of the page fails the test, and so does a violation of the
// content security policy, which appears there.
func startBrowser(t *testing.T) *browser {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true))
	if os.Geteuid() == 0 { // Chromium has no sandbox for root
		options = append(options, chromedp.NoSandbox)
	}
	allocator, end := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(end)
	return newTab(t, allocator)
}

func newTab(t *testing.T, parent context.Context) *browser {
	t.Helper()
	ctx, cancel := chromedp.NewContext(parent)
	t.Cleanup(cancel)
	b := &browser{T: t, ctx: ctx}
	if err := chromedp.Do(ctx); err != nil { // the tab lives as long as the context of the first call
		t.Fatalf("starting Chromium (Debian package chromium): %v", err)
	}
	messages := chromedp.Console(ctx)
	go func() {
		for m, err := range messages {
			if err != nil {
				return // the test has ended
			}
			if m.Type == chromedp.ConsoleError && strings.HasSuffix(m.URL, "/v1/status") {
				continue // the page asks periodically, also a node that a test is stopping, and shows the failure
			}
			if !b.mayFail.Load() && (m.Type == chromedp.ConsoleError || m.Type == chromedp.ConsoleException) {
				t.Errorf("the console of the page: %s %s", m.Text, m.URL)
			}
		}
	}()
	return b
}

// do executes actions in order.
func (b *browser) do(actions ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		b.Fatal(err)
	}
}

// evaluate returns the value of a JavaScript expression.
func evaluate[T any](b *browser, expression string) T {
	b.Helper()
	value, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.Fatalf("%.200s: %v", expression, err)
	}
	return value
}

// until waits until a JavaScript expression is true, and returns how long that took.
func (b *browser) until(expression string) time.Duration {
	b.Helper()
	began := time.Now()
	_, err := chromedp.Run(b.ctx, chromedp.Poll[any](expression, chromedp.WithPollingInterval(20*time.Millisecond), chromedp.WithPollingTimeout(patience)))
	if err != nil {
		b.Fatalf("waiting for %s: %v; the page shows:\n%s", expression, err, evaluate[string](b, "document.body.innerText"))
	}
	return time.Since(began)
}

// look selects the size of the window, and the color scheme light or dark.
func (b *browser) look(width, height int64, scheme string) {
	b.Helper()
	b.do(chromedp.EmulateViewport(width, height))
	b.emulate("prefers-color-scheme", scheme)
}

// emulate selects a preference of the user, and resets all others.
func (b *browser) emulate(preference, value string) {
	b.Helper()
	b.do(func(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: preference, Value: value}}})
		return chromedp.Void{}, err
	})
}

// prepare executes a script before those of each page that the tab opens.
func (b *browser) prepare(script string) {
	b.Helper()
	given := cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: script}
	if _, err := chromedp.Call(b.ctx, cdppage.AddScriptToEvaluateOnNewDocument, given); err != nil {
		b.Fatal(err)
	}
}

// front makes a tab the visible one.
func front(ctx context.Context, _ *chromedp.Target) (chromedp.Void, error) {
	_, err := chromedp.Call(ctx, cdppage.BringToFront, cdp.Empty{})
	return chromedp.Void{}, err
}

// capture returns a picture of the window.
func (b *browser) capture() []byte {
	b.Helper()
	picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	if err != nil {
		b.Fatal(err)
	}
	return picture
}

// js returns the JavaScript literal of a text.
func js(text string) string {
	literal, _ := json.Marshal(text) // a text has no errors
	return string(literal)
}

// click clicks the first element that a selector finds, as soon as it is enabled.
func (b *browser) click(selector string) {
	b.Helper()
	b.until(`document.querySelector(` + js(selector) + `)?.disabled === false`)
	evaluate[bool](b, `document.querySelector(`+js(selector)+`).click(), true`)
}

// enter gives a value to one of the inputs that a selector finds.
func (b *browser) enter(selector string, index int, value string) {
	b.Helper()
	input := fmt.Sprintf(`document.querySelectorAll(%s)[%d]`, js(selector), index)
	b.until(`Boolean(` + input + `)`)
	evaluate[bool](b, input+`.value = `+js(value)+`, `+input+`.dispatchEvent(new Event("input", {bubbles: true}))`)
}

// shows waits until the first element that a selector finds contains a text.
func (b *browser) shows(selector, text string) {
	b.Helper()
	b.until(`document.querySelector(` + js(selector) + `)?.textContent.includes(` + js(text) + `)`)
}

func (b *browser) expect(what, got, want string) {
	b.Helper()
	if got != want {
		at := 0
		for at < min(len(got), len(want)) && got[at] == want[at] {
			at++
		}
		from := max(0, at-60)
		b.Errorf("%s differs at byte %d: %.200q, want %.200q", what, at, got[from:], want[from:])
	}
}

// export returns the file that the browser saves after a click on an export button within an element.
func (b *browser) export(within, format string) string {
	b.Helper()
	dir := b.TempDir()
	b.do(func(ctx context.Context, _ *chromedp.Target) (chromedp.Void, error) {
		_, err := chromedp.Call(ctx, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir})
		return chromedp.Void{}, err
	})
	b.click(within + " [data-format=" + format + "]")
	b.shows(within+" .export", "Exported")
	for began := time.Now(); time.Since(began) < patience; time.Sleep(20 * time.Millisecond) {
		if found, _ := filepath.Glob(filepath.Join(dir, "*."+format)); len(found) == 1 { // the pattern is valid
			content, err := os.ReadFile(found[0])
			if err != nil {
				b.Fatal(err)
			}
			if len(content) > 0 { // the browser reserves the name with an empty file
				return string(content)
			}
		}
	}
	b.Fatal("the browser has saved no file")
	return ""
}

// view opens the view sql, data, activity or overview.
func (b *browser) view(name string) {
	b.Helper()
	evaluate[string](b, `location.hash = `+js(name))
	b.until(`document.body.dataset.view === ` + js(name))
}

// holds compares the value of an input.
func (b *browser) holds(selector, want string) {
	b.Helper()
	b.expect(selector, evaluate[string](b, `document.querySelector(`+js(selector)+`).value`), want)
}

// clickAndLoad clicks a button with which the page loads itself again, and waits for the new page.
func (b *browser) clickAndLoad(selector string) {
	b.Helper()
	evaluate[bool](b, "window.isFormer = true")
	b.click(selector)
	loaded := chromedp.Evaluate[bool](`!window.isFormer && document.readyState === "complete"`)
	var err error // there is nothing to evaluate between the two pages
	for began := time.Now(); time.Since(began) < patience; time.Sleep(20 * time.Millisecond) {
		var done bool
		if done, err = chromedp.Run(b.ctx, loaded); done {
			return
		}
	}
	b.Fatalf("the page was not loaded again (%v)", err)
}

// run types a text into the editor and executes it.
func (b *browser) run(sql string) {
	b.Helper()
	b.do(chromedp.SetValue("#text", sql))
	b.click("#run")
	b.until(`!document.querySelector("#run").disabled`)
}
