// Package tempdir keeps the system's temporary directory out of memory, because a restore puts a whole database there.
// It also explains errors that a small temporary directory causes, which look like those of a full cluster.
package tempdir
