package page

import (
	"testing"

	"github.com/chromedp/chromedp"
)

// holdBack delays the stream of states until held.stream.resolve(), and the pictures until held.screen.resolve().
// held.text is what the node has sent.
const holdBack = `{
	const { fetch, requestAnimationFrame } = window;
	window.held = { text: "", stream: Promise.withResolvers(), screen: Promise.withResolvers() };
	window.fetch = async (url, options) => {
		const response = await fetch(url, options);
		if (url.endsWith("/watch")) {
			response.clone().body.pipeThrough(new TextDecoderStream())
				.pipeTo(new WritableStream({ write: (text) => { held.text += text; } }));
			await held.stream.promise;
		}
		return response;
	};
	window.requestAnimationFrame = (draw) => held.screen.promise.then(() => requestAnimationFrame(draw));
}`

// The page works before the first state of the cluster has arrived, and before it is drawn.
func TestBeforeFirstPicture(t *testing.T) {
	url := startDemo(t, "1")
	b := startBrowser(t)
	b.look(1440, 900, "light")
	b.prepare(holdBack)
	b.do(chromedp.Navigate(url))
	b.until(`held.text.includes('"role":"leader"')`) // a node records the path of a write only while it reports
	use := func(write string) {
		b.answers(write, "")
		b.click(".path button")
		b.enter("#time", 0, "-5")
		b.click("#play")
		b.enter("#time", 0, "0")
	}

	use("create table early(n)")
	b.until(`document.querySelector(".choices button").disabled`)

	evaluate[bool](b, "held.stream.resolve(), true")
	b.click(".choices button")
	use("insert into early values(1)")

	evaluate[bool](b, "held.screen.resolve(), true")
	b.until(`document.querySelector(".node.leader") && document.querySelector(".steps .now")`)
	use("insert into early values(2)")
}

// A click on Run does not miss the button because the list of tables arrives at that moment.
func TestButtonsStayInPlace(t *testing.T) {
	b := startNode(t).signIn("write")
	const place = `String(document.querySelector("#run").offsetTop - document.querySelector("#sql-title").offsetTop)`
	before := evaluate[string](b, place)
	b.run("create table item(name)")
	b.shows("#tables", "item")
	b.expect("the place of Run", evaluate[string](b, place), before)
}

// The editor waits until it knows the database of its user. Stop ends the wait for the path of a write.
func TestSlowAnswers(t *testing.T) {
	b := startNode(t).signIn("write")
	b.prepare(`{
		const { fetch } = window;
		window.held = {};
		window.fetch = async (url, options) => {
			const name = url.match(/\/v1\/(user|path)/)?.[1];
			if (name) await new Promise((release) => {
				held[name] = release;
				options.signal?.addEventListener("abort", release);
			});
			return fetch(url, options);
		};
	}`)
	b.do(chromedp.Reload())
	b.until(`Boolean(held.user) && document.querySelector("#run").disabled`)
	evaluate[bool](b, "held.user(), true")
	b.enter("#text", 0, "create table item(name)")
	b.click("#run")
	b.until("Boolean(held.path)")
	b.click("#stop")
	b.until(`!document.querySelector("#run").disabled`)
	b.expect("the results", evaluate[string](b, `document.querySelector("#results").textContent`), "Done.")
}
