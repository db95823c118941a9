package main

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shown strings.Builder
		p := &progress{total: 2}
		stop := p.show(&shown)
		time.Sleep(11 * time.Second)
		for _, c := range `{"Action":"output","Test":"A","Output":"\"Action\":\"pass\""}
			{"Action":"pass","Test":"A"}
			{"Action":"fail","Test":"B"}
			{"Action":"fail"}
			{"Action":"pass",` {
			fmt.Fprint(p, string(c))
		}
		time.Sleep(10 * time.Second)
		stop()
		const want = "[0:10] compiling, or running the first test\n[0:20] 2 tests and 1 of 2 packages are done\n"
		if shown.String() != want {
			t.Errorf("got:\n%swant:\n%s", &shown, want)
		}
	})
}
