package hrana

import (
	"context"
	"errors"
	"net/http"
	"path"
)

// singleBody is the body of a request to /v1/execute or /v1/batch.
type singleBody struct {
	request
	kind string // the last part of the path
}

func (b *singleBody) check() error {
	b.Type = b.kind
	return b.request.check()
}

func (b *singleBody) outline() outline { return outline{b.request} }

// serveSingle serves POST /v1/execute and /v1/batch, the requests of Hrana 1. They have no streams. The error of a statement is
// that of the request.
func (h *handler) serveSingle(w http.ResponseWriter, r *http.Request) {
	body := singleBody{kind: path.Base(r.URL.Path)}
	s := h.begin(w, r, &body, new(string))
	if s == nil {
		return
	}
	defer h.streams.end(s)
	if failed := checkStateless(r.Context(), s, body.outline()); failed != nil {
		setIndex(w.Header(), s.index())
		h.refuse(w, r, failed)
		return
	}
	p := h.newPipeline(r, s)
	var refused *failure
	var err error
	if body.kind == "execute" {
		refused, err = p.execute(r.Context(), 0, body.Stmt)
	} else {
		refused, err = p.batch(r.Context(), 0, body.Batch)
	}
	setIndex(w.Header(), s.index())
	switch {
	case err != nil:
		h.refuse(w, r, cancelled(err, body.outline()))
	case refused != nil:
		h.refuse(w, r, refused.refusal())
	default:
		p.response[0] = '{' // instead of the comma before the first field
		if err := send(w, p.response, []byte("}")); err != nil {
			h.lost(r, err)
		}
	}
}

// checkStateless refuses a request that sets state for later requests.
func checkStateless(ctx context.Context, s *stream, o outline) *refusal {
	if o.leavesTransaction() {
		return invalid(errors.New("the request begins a transaction and does not end it; nothing was executed: " +
			"send the whole transaction as one batch, or use /v2/pipeline"))
	}
	return s.checkPragmas(ctx, o)
}
