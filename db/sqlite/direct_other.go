//go:build !linux

package sqlite

import "errors"

func readDirect(uintptr, []byte, int64) (int, error) { return 0, errors.ErrUnsupported }
