# Reads the output of `go test -json`, and prints a command for each test that has failed. A package that has failed
# without a test, for example after a timeout, is repeated whole. The variable make is the start of each command, and
# module is the import path of the directory in which the tests have run.

function field(name) {
	if (!match($0, "\"" name "\":\"[^\"]*")) return ""
	return substr($0, RSTART + length(name) + 4, RLENGTH - length(name) - 4)
}

field("Action") == "fail" {
	pkg = "." substr(field("Package"), length(module) + 1)
	test = field("Test")
	if (test == "" && !(pkg in named)) print make " PKG=" pkg
	if (test != "" && test !~ /\//) {
		print make " PKG=" pkg " RUN=" test
		named[pkg] = 1
	}
}
