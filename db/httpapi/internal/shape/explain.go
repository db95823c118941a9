package shape

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"strconv"
)

// Explain words the error of a decoder for the sender of the body.
func Explain(err error, body []byte) error {
	if changed := CheckText(body); changed != nil {
		return changed
	}
	if syntax, is := errors.AsType[*jsontext.SyntacticError](err); is {
		return fmt.Errorf("the body is not valid JSON at byte %d of %d: %w",
			min(int(syntax.ByteOffset)+1, len(body)), len(body), syntax.Err)
	}
	mismatch, is := errors.AsType[*json.SemanticError](err)
	if !is {
		return err
	}
	isNumber := errors.Is(err, strconv.ErrSyntax) || errors.Is(err, strconv.ErrRange)
	if mismatch.Err != nil && !isNumber {
		return mismatch.Err // of a type that decodes itself
	}
	kind := cmp.Or(kindNames[mismatch.JSONKind], mismatch.JSONKind.String())
	return fmt.Errorf("the field %.64s cannot be a JSON %s (byte %d of the body)",
		mismatch.JSONPointer.LastToken(), kind, mismatch.ByteOffset+1)
}

var kindNames = map[jsontext.Kind]string{'{': "object", '[': "array"}
