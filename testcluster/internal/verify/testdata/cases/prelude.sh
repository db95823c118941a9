# shellcheck shell=bash
set -eo pipefail

# The commands that execute an archived log need the execution version of the node, so an old shell leaves them to it.
rsqld() {
	case "$1 $2" in
	'archive restore' | 'archive verify') "$NODE_PROGRAM" "$@" ;;
	*) command rsqld "$@" ;;
	esac
}

# q SQL [FLAG]... runs SQL in the shell.
q() { rsqld sql --format list -c "$@"; }

# request PATH [OPTION]... prints the answer to an HTTP request with the token $T, whatever its status.
request() { curl -sS -H "Authorization: Bearer $T" "http://$A$1" "${@:2}"; }

# post PATH JSON [OPTION]... sends a request with a body.
post() { request "$1" -H 'Content-Type: application/json' -d "${@:2}"; }

# http PATH JSON [OPTION]... sends a request whose status must be a success.
http() { post "$@" --fail-with-body; }

# quietly COMMAND... runs a command whose output differs from run to run.
quietly() { "$@" >&2; }

# fails COMMAND... runs a command that must fail.
fails() { ! quietly "$@"; }

# shop creates the database shop.
shop() { quietly rsqld database create shop; }

# keys prints the names of all members in JSON.
keys() { grep -oE '"[a-zA-Z_]+":' | sort -u; }
