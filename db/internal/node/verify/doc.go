// Package verify lets all members hash each database as of one entry, and compares the hashes.
//
// A verification begins on request, by schedule, or because a member has an open question. It waits for a member as
// long as that makes progress. Package heal counts the votes, and repairs the copies that a majority contradicts.
//
// # Schedule
//
// The leader begins a verification when the last one is older than the setting cluster.verify_interval. It retries an
// incomplete one after an hour at the latest, unless the setting is off or a member is not connected.
//
// A member has an open question after it has received a snapshot or a database from another one. It also has one if the
// last verification did not find all nodes equal, and the cause may be gone: the members have changed, or a database
// was repaired or dropped. Without such a sign it asks again at growing intervals, but only while all members are
// connected.
package verify
