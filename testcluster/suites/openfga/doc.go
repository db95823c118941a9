// Package openfga runs the tests that OpenFGA has for every datastore, unmodified, with its datastore for SQLite.
package openfga
