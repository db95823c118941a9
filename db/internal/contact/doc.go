// Package contact declares the control verb with which a waiting driver asks whether the leader still hears its node.
// The driver and the nodes share it. It is no API for applications.
package contact
