package sim

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

// MaxOperations is the maximum number of operations on one key. The memory for the check of linearizability grows with
// the square of this number.
const MaxOperations = 2000

// historyTimeout limits the check of one key. It is much longer than the check of any simulated history takes.
const historyTimeout = time.Minute

// ErrHistory is returned if a history cannot be checked because it is too long or the check takes too much time.
var ErrHistory = errors.New("history cannot be checked")

// Content is the content of a key: a hash of the last put and all later appends, in their order. It is 0 if the key was
// never written. A state machine under test stores one Content per key.
type Content uint64

// Put returns the content after a put.
func Put(value uint64) Content { return Content(0).Append(value) }

// Append returns the content after an append.
func (c Content) Append(value uint64) Content {
	x := uint64(c)*0x9e3779b97f4a7c15 + value + 1
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return Content(x ^ x>>31)
}

// Call identifies an operation of a History.
type Call int

// History contains the operations of clients and their results in the order of time. A call is open until Done or
// Refused. An open call may take effect at any time or never.
type History struct {
	calls []operation
	// moment is the number of invocations and results so far. It is the clock of the history.
	moment int64
	keys   map[string]int
}

// operation is the operation of a Call.
type operation struct {
	client int
	kind   callKind
	key    string
	value  uint64  // value of a write
	result Content // result of a successful get
	// invoked and returned are moments. returned is unanswered while the call is open.
	invoked, returned int64
	refused           bool
}

type callKind uint8

const (
	callPut callKind = iota
	callAppend
	callGet
)

const unanswered = math.MaxInt64

func (c *operation) String() string {
	what := fmt.Sprintf("get(%s)", c.key)
	if c.kind != callGet {
		what = fmt.Sprintf("%s(%s, %d)", [...]string{"put", "append"}[c.kind], c.key, c.value)
	}
	switch {
	case c.refused:
		what += " refused"
	case c.returned == unanswered:
		return fmt.Sprintf("client %d: %s, open since %d", c.client, what, c.invoked)
	case c.kind == callGet:
		what += fmt.Sprintf(" = %016x", uint64(c.result))
	}
	return fmt.Sprintf("client %d: %s from %d to %d", c.client, what, c.invoked, c.returned)
}

// Put records that a client sets a key to value. The values of all writes in a history must be unique.
func (h *History) Put(client int, key string, value uint64) Call {
	return h.invoke(operation{client: client, kind: callPut, key: key, value: value})
}

// Append records that a client appends value to a key.
func (h *History) Append(client int, key string, value uint64) Call {
	return h.invoke(operation{client: client, kind: callAppend, key: key, value: value})
}

// Get records that a client reads a key at LevelLinearizable.
func (h *History) Get(client int, key string) Call {
	return h.invoke(operation{client: client, kind: callGet, key: key})
}

func (h *History) invoke(c operation) Call {
	if h.keys == nil {
		h.keys = map[string]int{}
	}
	h.keys[c.key]++
	h.moment++
	c.invoked, c.returned = h.moment, unanswered
	h.calls = append(h.calls, c)
	return Call(len(h.calls) - 1)
}

// Full reports whether a key has reached MaxOperations.
func (h *History) Full(key string) bool { return h.keys[key] >= MaxOperations }

// Done records that a call succeeded. got is the result of a get.
func (h *History) Done(c Call, got Content) { h.end(c).result = got }

// Refused records that a client received an error that guarantees that its call has no effect, now and later.
func (h *History) Refused(c Call) { h.end(c).refused = true }

func (h *History) end(c Call) *operation {
	ended := &h.calls[c]
	if ended.returned != unanswered {
		panic(fmt.Sprintf("sim: %s has already ended", ended))
	}
	h.moment++
	ended.returned = h.moment
	return ended
}

// Open returns the number of open calls.
func (h *History) Open() (n int) {
	for i := range h.calls {
		if h.calls[i].returned == unanswered {
			n++
		}
	}
	return n
}

// CheckOnce returns an error if a write was not applied as often as its result permits: exactly once after a success,
// never after a refusal, and at most once otherwise. applied contains the values of all writes that the state machine
// has executed, in any order.
func (h *History) CheckOnce(applied []uint64) error {
	times := make(map[uint64]int, len(applied))
	for _, value := range applied {
		times[value]++
	}
	for i := range h.calls {
		c := &h.calls[i]
		if c.kind == callGet {
			continue
		}
		n := times[c.value]
		delete(times, c.value)
		switch {
		case n > 1:
			return fmt.Errorf("%s: applied %d times", c, n)
		case c.refused && n > 0:
			return fmt.Errorf("%s: applied although refused", c)
		case !c.refused && c.returned != unanswered && n == 0:
			return fmt.Errorf("%s: acknowledged but never applied", c)
		}
	}
	if len(times) > 0 {
		return fmt.Errorf("applied but never requested: %v", slices.Sorted(maps.Keys(times)))
	}
	return nil
}

// CheckLinearizable returns an error if the results are not linearizable: each operation must take effect at one moment
// between its call and its result, and an open write at any moment after its call or never. applied contains the values
// of all writes that the state machine has executed, in their order. This order makes the check fast if many results
// are missing, and more precise: the writes of a key take effect in exactly this order, and writes that are not in it
// have no effect.
func (h *History) CheckLinearizable(applied []uint64) error {
	keys := map[string]*keyHistory{}
	writes := map[uint64]*operation{}
	for i := range h.calls {
		c := &h.calls[i]
		if keys[c.key] == nil {
			keys[c.key] = &keyHistory{places: map[uint64]int{}, contents: map[Content]int{0: 0}}
		}
		switch {
		case c.kind != callGet:
			writes[c.value] = c
		case c.returned != unanswered && !c.refused:
			keys[c.key].calls = append(keys[c.key].calls, c)
		}
	}
	for _, value := range applied {
		if c := writes[value]; c != nil && !c.refused {
			keys[c.key].apply(c)
		}
	}
	for i := range h.calls {
		c := &h.calls[i]
		if c.kind != callGet && c.returned != unanswered && !c.refused && keys[c.key].places[c.value] == 0 {
			return fmt.Errorf("%s: acknowledged but never applied", c)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if err := keys[key].check(); err != nil {
			return fmt.Errorf("key %s: %w", key, err)
		}
	}
	return nil
}

// keyHistory is the history of one key: the applied writes and the successful gets.
type keyHistory struct {
	calls []*operation
	// places contains the positions of the writes in the order in which they were applied, from 1. contents contains
	// the position of the write after which the key had a content.
	places   map[uint64]int
	contents map[Content]int
	newest   Content
}

func (k *keyHistory) apply(c *operation) {
	if k.places[c.value] != 0 {
		return // CheckOnce reports this
	}
	k.places[c.value] = len(k.places) + 1
	if c.kind == callPut {
		k.newest = 0
	}
	k.newest = k.newest.Append(c.value)
	k.contents[k.newest] = len(k.places)
	k.calls = append(k.calls, c)
}

// place returns the position of the last write that has taken effect when c has. It is negative for a get of a content
// that the key never had.
func (k *keyHistory) place(c *operation) int {
	if c.kind != callGet {
		return k.places[c.value]
	}
	if place, held := k.contents[c.result]; held {
		return place
	}
	return -1
}

func (k *keyHistory) check() error {
	if len(k.calls) > MaxOperations {
		return fmt.Errorf("%w: %d operations, the limit is %d", ErrHistory, len(k.calls), MaxOperations)
	}
	switch k.linearizable(unanswered) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("%w: %d operations were not decided in %v", ErrHistory, len(k.calls), historyTimeout)
	}
	// The shortest prefix of the history that is not linearizable ends with the result that contradicts the others.
	var answers []*operation
	for _, c := range k.calls {
		if c.returned != unanswered {
			answers = append(answers, c)
		}
	}
	slices.SortFunc(answers, func(a, b *operation) int { return cmp.Compare(a.returned, b.returned) })
	n := sort.Search(len(answers)-1, func(i int) bool { return k.linearizable(answers[i].returned) != porcupine.Ok })
	return fmt.Errorf("not linearizable: %s: it contradicts the other %d operations", answers[n], len(k.calls))
}

// linearizable checks the history up to a moment. It includes a write that was open at that moment only if a result
// proves that this write or a later one has taken effect.
func (k *keyHistory) linearizable(until int64) porcupine.CheckResult {
	known := 0
	for _, c := range k.calls {
		if c.returned <= until && c.returned != unanswered {
			known = max(known, k.place(c))
		}
	}
	var operations []porcupine.Operation
	for _, c := range k.calls {
		o := porcupine.Operation{ClientId: c.client, Input: k.place(c), Output: c.kind == callGet, Call: c.invoked, Return: c.returned}
		if c.returned > until {
			if c.kind == callGet || c.invoked > until || k.place(c) > known {
				continue
			}
			o.Return = unanswered
		}
		operations = append(operations, o)
	}
	return porcupine.CheckOperationsTimeout(register, operations, historyTimeout)
}

// register is the model of a key for porcupine. Its state is the position of the last write. The input of an operation
// is its place, and the output reports whether it is a get.
var register = porcupine.Model{
	Init: func() any { return 0 },
	Step: func(state, input, get any) (bool, any) {
		if get.(bool) {
			return input == state, state
		}
		return input.(int) == state.(int)+1, input
	},
}
