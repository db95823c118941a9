// Package previous, which is for applications that embed a node, contains the SQLite of the previous release of rsqld.
// With it, their nodes can be upgraded one by one even if the new release has another SQLite:
//
//	config.Versions = previous.Versions()
//
// Go permits a second version of a module only through a replace directive of the application:
//
//	go mod edit -replace rsqld.invalid/sqlite/3.54.1=modernc.org/sqlite@v1.63.0
//
// The application can drop the package when its cluster has changed to the newest execution version.
package previous
