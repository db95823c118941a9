// Package client, which is for rsqld's own use, dials nodes for the driver and other parts, which cannot import the
// packages below transport/internal. Unlike package transport, it does not link QUIC. Applications use package driver.
package client
