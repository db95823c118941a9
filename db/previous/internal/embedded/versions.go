package main

import "github.com/rsqld/rsqld/db/previous"

// This is all that main.go needs for the update.
func init() { config.Versions = previous.Versions() }
