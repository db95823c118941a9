//go:build pictures

package page

import (
	"bytes"
	"image"
	"image/color"
	"image/draw"
	"image/gif"
	"image/png"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// pictures is the directory of the pictures in the README.
const pictures = "../../docs/images"

// TestPictures makes the pictures of the README from the real page: make pictures.
func TestPictures(t *testing.T) {
	url := startDemo(t, "3")
	b := startBrowser(t)
	b.look(1440, 900, "light")
	b.do(chromedp.Navigate(url))
	b.until(`document.querySelectorAll(".node.follower").length === 2`)
	b.run("create table city(name text, people integer)")
	b.run("insert into city values('Zürich', 443037), ('Lima', 10092000), ('São Paulo', 11451999) returning rowid, name, people")
	b.save("console.png")
	b.look(1440, 900, "dark")
	b.save("console-dark.png")
	b.look(720, 720, "light")
	evaluate[bool](b, `document.querySelector("#sql").hidden = true`) // the animation shows only the cluster
	b.mayFail.Store(true)
	evaluate[bool](b, `import("/console/statement.js").then(({openSession}) => {
		const session = openSession("default");
		setInterval(() => session.execute("insert into city values('Oslo', 717710)").catch(() => {}), 250);
		return true;
	})`)
	b.animate("failover.gif", 7*time.Second, func() {
		evaluate[bool](b, `import("/console/demo.js").then((demo) => demo.command(["kill", document.querySelector(".node.leader .name").textContent])), true`)
	})
}

// TestPicturesOfData makes the picture of the view of the data.
func TestPicturesOfData(t *testing.T) {
	n := startNode(t, "--name", "n1")
	n.sql(`create table country(code text primary key, name text) without rowid;
		insert into country values('CH', 'Switzerland'), ('PE', 'Peru'), ('BR', 'Brazil'), ('NO', 'Norway'), ('JP', 'Japan'), ('KE', 'Kenya');
		create table city(id integer primary key, name text not null, country text references country, people integer, lat real, lon real, river text);
		insert into city(name, country, people, lat, lon, river) values('Zürich', 'CH', 443037, 47.37, 8.54, 'Limmat'),
			('Lima', 'PE', 10092000, -12.06, -77.04, 'Rímac'), ('São Paulo', 'BR', 11451999, -23.55, -46.63, 'Tietê'),
			('Oslo', 'NO', 717710, 59.91, 10.74, 'Akerselva'), ('Kyoto', 'JP', 1463723, 35.01, 135.77, 'Kamo'),
			('Mombasa', 'KE', 1208333, -4.05, 39.67, null), ('Bern', 'CH', 134506, 46.95, 7.45, 'Aare'), ('Manaus', 'BR', 2063547, -3.1, -60.02, 'Negro');
		create view capital as select * from city where name in ('Lima', 'Oslo', 'Bern')`)
	b := n.signIn("write")
	b.look(1366, 540, "light")
	b.browse("city")
	b.filter(3, "> 400000")
	b.sortBy(3)
	b.save("console-data.png")
}

func (b *browser) save(name string) {
	b.Helper()
	if err := os.WriteFile(filepath.Join(pictures, name), b.capture(), 0o644); err != nil {
		b.Fatal(err)
	}
}

// animate records the page as an animated GIF. It calls act after a second.
func (b *browser) animate(name string, length time.Duration, act func()) {
	b.Helper()
	var frames []image.Image
	var times []time.Time
	for began := time.Now(); time.Since(began) < length; {
		frame, err := png.Decode(bytes.NewReader(b.capture()))
		if err != nil {
			b.Fatal(err)
		}
		frames, times = append(frames, frame), append(times, time.Now())
		if act != nil && time.Since(began) > time.Second {
			act()
			act = nil
		}
	}
	file, err := os.Create(filepath.Join(pictures, name))
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	if err := gif.EncodeAll(file, join(frames, times)); err != nil {
		b.Fatal(err)
	}
	if info, err := file.Stat(); err != nil || info.Size() > 1_000_000 {
		b.Errorf("the animation: %v, %v", info.Size(), err)
	}
}

// join returns an animation of frames. Pixels that do not change are transparent, which compresses them.
func join(frames []image.Image, times []time.Time) *gif.GIF {
	colors, result := commonColors(frames), &gif.GIF{}
	indices := make(map[color.Color]uint8)
	var before *image.Paletted
	for i, frame := range frames {
		full := image.NewPaletted(frame.Bounds(), colors)
		for y := range full.Rect.Dy() {
			for x := range full.Rect.Dx() {
				c := frame.At(x, y)
				index, known := indices[c]
				if !known {
					index = uint8(1 + colors[1:].Index(c))
					indices[c] = index
				}
				full.SetColorIndex(x, y, index)
			}
		}
		shown := image.NewPaletted(full.Rect, colors)
		draw.Draw(shown, shown.Rect, full, image.Point{}, draw.Src)
		for at := range shown.Pix {
			if before != nil && before.Pix[at] == full.Pix[at] {
				shown.Pix[at] = 0
			}
		}
		before = full
		delay := 2 * time.Second // after the last frame
		if i+1 < len(frames) {
			delay = times[i+1].Sub(times[i])
		}
		result.Image, result.Delay, result.Disposal = append(result.Image, shown), append(result.Delay, int(delay/(10*time.Millisecond))), append(result.Disposal, gif.DisposalNone)
	}
	return result
}

// commonColors returns a palette of a transparent color and the most frequent ones.
func commonColors(frames []image.Image) color.Palette {
	counts := make(map[color.Color]int)
	for _, frame := range frames {
		for y := frame.Bounds().Min.Y; y < frame.Bounds().Max.Y; y++ {
			for x := frame.Bounds().Min.X; x < frame.Bounds().Max.X; x++ {
				counts[frame.At(x, y)]++
			}
		}
	}
	var colors color.Palette
	for c := range counts {
		colors = append(colors, c)
	}
	slices.SortFunc(colors, func(a, b color.Color) int { return counts[b] - counts[a] })
	return append(color.Palette{color.Transparent}, colors[:min(len(colors), 255)]...)
}
