package machine

import "os"

// DependOnSource makes `make test` repeat the tests of this package after a change of any file in the checkout. A test
// must call it if its child process reads or builds the source, because go test notices only the files and variables
// that the test itself reads. It has no effect in TestMain.
func DependOnSource() {
	os.Getenv("RSQLD_TEST_SOURCE") // a hash from testcluster/internal/run
}
