// Package deadline gives short random deadlines to some calls of a test's client, and continues after them as a program
// would. It does not judge the results: the client records them like those of any other call.
package deadline
