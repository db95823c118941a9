//go:build figures

package page

import (
	"fmt"
	"math"
	"testing"
	"time"
)

// These tests have limits on real time, so they need an idle machine.

// A killed leader is visible within two seconds, and so is the next one.
func TestFigurePageFailover(t *testing.T) {
	_, _, took := killLeader(t)
	fmt.Printf("figure: page_failover_ms=%d\n", took.Milliseconds())
	if took > 2*time.Second {
		t.Errorf("the failure of the leader was visible after %v", took)
	}
}

// The first picture appears within 300 ms.
func TestFigurePageLoad(t *testing.T) {
	b, first := startNode(t).signIn("write"), math.Inf(1)
	for range 5 { // the fastest one shows what the page needs, because other programs delay the rest
		first = min(first, b.reload().First)
	}
	fmt.Printf("figure: page_first_picture_ms=%.0f\n", first)
	if first > 300 {
		t.Errorf("the first picture has appeared after %.0f ms", first)
	}
}

// The steps of a write add up to the time that the browser has measured, within 10 %. The write is large, because the
// browser delays each request by some milliseconds.
func TestFigurePagePath(t *testing.T) {
	share := pathShare(startNode(t).signIn("write"), `create table large(a); insert into large
		with recursive n(i) as (select 1 union all select i + 1 from n where i < 500000) select i from n`)
	fmt.Printf("figure: page_path_share=%.3f\n", share)
	if share < 0.9 || share > 1 {
		t.Errorf("the steps of a write take %.3f times as long as the request", share)
	}
}
