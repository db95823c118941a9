package engine

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// The texts are those that earlier programs have stored. This program must store the same ones and recognize them.
func TestStoredTexts(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		err       error
		kind      commandpb.StoredError_Kind
		text      string
		abandoned bool
		limit     string
	}{
		{model.ErrAbandoned, 0, "the transaction was not committed", true, ""},
		{&model.LimitError{Setting: "sql.max_value_bytes", Limit: 7, Unit: "bytes"}, commandpb.StoredError_KIND_LIMIT,
			"too_large: more than 7 bytes, the limit of the setting sql.max_value_bytes: do it in smaller parts", false, "sql.max_value_bytes"},
		{&model.LimitError{Setting: "max_row", Limit: 7, Unit: "bytes"}, commandpb.StoredError_KIND_LIMIT,
			"too_large: more than 7 bytes, the limit max_row: do it in smaller parts", false, "max_row"},
		{errors.New("the limit max_row: do it in smaller parts"), 0, "the limit max_row: do it in smaller parts", false, ""},
	} {
		if test.err.Error() != test.text {
			t.Errorf("the text is %q, want %q", test.err, test.text)
		}
		for _, err := range []error{test.err, &model.RecalledError{Kind: test.kind, Message: test.text}} {
			if model.Abandoned(err) != test.abandoned || model.ExceededLimit(err) != test.limit {
				t.Errorf("%T %q: abandoned %v, limit %q", err, err, model.Abandoned(err), model.ExceededLimit(err))
			}
		}
	}
}
