// Package formats has only tests. They compare the encodings of rsqld with the samples in testdata, which earlier programs wrote.
//
// The name of a sample ends with the version of its format. A sample never changes, and no command regenerates it: if a test
// fails, the format needs a new version number and a new sample, and the old sample must still be read. Only a field of a
// protocol that no supported release needs leaves its sample, and its number is then reserved.
//
// Two encodings are not exported, and have their samples beside their code: the digests of requests (TestDigestSamples) and the
// stored results of sessions (TestResultSamples). The sample of the control verbs is here, but its test needs a cluster
// (TestVerbSample of package db).
//
// The files of the shell have no samples here: a backup of all databases, logins and journals belong to a cluster and
// its keys. The program of each release writes them in TestStores of package verify.
package formats
