// Package tempdir explains errors that a small temporary directory causes, which look like those of a full cluster.
package tempdir
