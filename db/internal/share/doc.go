// Package share divides the pools of a node among its users.
//
// A [Pool] has a size, all of which one user may take. If others have taken it, a user still gets a minimum from a reserve beyond the
// size. So a user who is alone loses nothing, no user can keep another one out, and the total has a bound. What becomes free goes to the
// waiting user who holds least, and to equal users in rotation.
//
// [Kinds] lists all pools. The package takes nothing back from a user: limits of time do that.
package share
