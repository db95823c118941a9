package db

import "github.com/rsqld/rsqld/db/internal/fault"

// Error is the error of a request. Class and Retry determine what the client can do. Message is in lower case and
// contains the invalid value.
type Error = fault.Error
