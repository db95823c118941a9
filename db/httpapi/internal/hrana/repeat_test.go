package hrana_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"
)

var seed = flag.Uint64("seed", 1, "the seed of TestRepeatedWrites")

// TestRepeatedWrites proves that writes with a key are executed once, although their clients lose many responses, repeat
// them at other nodes, and the leader is killed.
func TestRepeatedWrites(t *testing.T) {
	const writers, writes = 6, 25
	withServers(t, 3, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(writer, number)"))
		var working sync.WaitGroup
		half := make(chan struct{}, writers)
		for writer := range writers {
			working.Go(func() {
				for number := range writes {
					if number == writes/2 {
						half <- struct{}{}
					}
					s.writeOnce(t, writer, number)
				}
			})
		}
		for range writers {
			<-half
		}
		leader := s.cluster.Leader().Number()
		s.cluster.Node(leader).Kill()
		working.Wait()
		a := s.pipeline(t, leader%3+1, executeBody("select count(*), count(distinct writer * 1000 + number) from t"), "X-Rsqld-Level", "linearizable")
		want := fmt.Sprintf(`"rows":[[{"type":"integer","value":"%d"},{"type":"integer","value":"%[1]d"}]]`, writers*writes)
		if !strings.Contains(a.body, want) {
			t.Errorf("got %s, want %s", a.body, want)
		}
	})
}

// writeOnce sends a write with the same key to one node after the other, and waits longer each time, until one of them
// confirms it.
func (s *servers) writeOnce(t *testing.T, writer, number int) {
	insert := fmt.Sprintf("insert into t values(%d, %d)", writer, number)
	body := executeBody(insert)
	if number%2 == 0 {
		body = atomicBody(insert)
	}
	random := rand.New(rand.NewPCG(*seed, uint64(writer)<<32|uint64(number)))
	wait, node := time.Duration(1+random.IntN(10))*time.Millisecond, random.IntN(3)
	for end := time.Now().Add(patience); time.Now().Before(end); wait = min(2*wait, patience) {
		ctx, cancel := context.WithTimeout(t.Context(), wait)
		node = node%3 + 1
		a, err := s.try(ctx, node, "/v2/pipeline", body, "Idempotency-Key", fmt.Sprintf("%d-%d", writer, number))
		cancel()
		if err == nil && a.status == 200 && strings.Count(a.body, `"affected_row_count":1`) == 1 {
			return
		}
		if err == nil && strings.Contains(a.body, "SQL_") {
			t.Errorf("%s: %s", insert, a.body)
			return
		}
	}
	t.Errorf("%s was not confirmed", insert)
}
