// Package quorum, which is for rsqld's own use, computes majorities: which value a group of voters has acknowledged,
// and whether it has elected a candidate.
//
// A Majority is one group of voters. A Joint is two groups that must both agree (§4.3 of Ongaro's dissertation).
// Commitment, elections, CheckQuorum and read rounds use one of two functions:
//
//   - Committed returns the highest value that a quorum has reached.
//   - Tally returns whether the answers so far win an election, lose it, or leave it open.
//
// A group without members agrees to everything. A Joint without outgoing voters therefore behaves as its incoming
// group, and a configuration without any voters must not be evaluated here.
//
// The functions are pure. They do not check that ids are distinct, which the configuration guarantees.
package quorum
