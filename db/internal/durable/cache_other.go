//go:build !linux

package durable

import "os"

func dropPages(*os.File) error { return nil }
