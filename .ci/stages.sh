# shellcheck shell=bash
# Runs the stages of .ci/run and .ci/search, and prints their summary. The working directory is the checkout.

summary=()
failed=0

# stage NAME ARGUMENT… runs make with the arguments. A failure does not end the script.
stage() {
	local name=$1 began=$SECONDS result=passed command
	shift
	echo "== $name: make $*"
	mkdir -p bin
	: >bin/repeat # the runner of the Makefile adds a command for each test that fails
	if ! make --no-print-directory "$@"; then
		result=FAILED
		failed=1
		[[ -s bin/repeat ]] || echo "make$(printf ' %q' "$@")" >bin/repeat
	fi
	summary+=("$(printf '%-10s %s %5d s' "$name" "$result" $((SECONDS - began)))")
	while read -r command; do
		summary+=("    $command")
	done <bin/repeat
}

# finish TITLE prints the summary and ends the script.
finish() {
	echo "== $1"
	printf '%s\n' "${summary[@]}"
	if ((failed)); then
		echo "== FAILED after $SECONDS s; each indented command repeats a failure"
	else
		echo "== passed after $SECONDS s"
	fi
	exit "$failed"
}
