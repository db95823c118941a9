# The first day of a cluster, for TestReadmeOnThreeHosts.
. "$(dirname "$0")/lan.sh"

# ready ADDRESS waits for the node that was started last.
ready() { until on 1 rsqld health --ready --addr "$1" >/dev/null 2>&1; do kill -0 $!; sleep 0.1; done; }

# node HOST COMMAND… starts a node, and waits until it is ready.
node() {
	[ "$1" = 1 ] || [ -e "$1/join-token" ] || cp 1/rsqld-data/join-token "$1"
	enter "$@" >"$1.log" 2>&1 &
	: "${first:=$!}"
	ready "10.0.0.$1"
}

# alone FLAG… starts a node on host 4 that has a cluster of its own.
alone() {
	enter 4 rsqld -data tried "$@" >tried.log 2>&1 &
	until on 4 rsqld health --ready --cred tried/admin.pem >/dev/null 2>&1; do kill -0 $!; sleep 0.1; done
}

. ./readme.sh
third=$!

echo restarted: # without any flag
node 1 rsqld
kill $third && wait $third
node 3 rsqld
on 1 rsqld sql --addr 10.0.0.3 --level local -c 'select * from city'
grep 'add a node' 1.log

# Two mistakes, and a learner's token.
on 1 rsqld token --learner >4/join-token
on 4 rsqld -listen 127.0.0.1 -join 10.0.0.2 -token @join-token || [ $? = 2 ]
alone
kill $! && wait $!
on 4 rsqld -data tried -join 10.0.0.2 -token @join-token || [ $? = 2 ]
# After a restore, the token may be a leftover of the lost cluster.
on 1 rsqld backup ../4/backup.sqlite
alone
on 4 rsqld restore --cred tried/admin.pem --yes backup.sqlite
kill $! && wait $!
alone -join 10.0.0.2 -token @join-token
kill $! && wait $!

node 4 rsqld -join 10.0.0.2 -token @join-token
on 1 rsqld nodes
grep console 4.log

# The learner's machine gets another address, and the first machine a second node.
kill $! && wait $!
lease 4 44
enter 4 rsqld -join 10.0.0.2 -token @join-token --http-insecure >4.log 2>&1 &
ready 10.0.0.44
enter 1 rsqld -data second -join 10.0.0.1 -token @rsqld-data/join-token >second.log 2>&1 &
ready 10.0.0.1:4002

# A further node there leaves the port of a stopped one alone.
kill $! && wait $!
enter 1 rsqld -data third -join 127.0.0.1 -token @rsqld-data/join-token >third.log 2>&1 &
ready 10.0.0.1:4003
on 1 rsqld nodes | grep ',second,'

# Plain HTTP reaches only the network of the cluster.
ip -n h4 address add 10.1.0.4/24 dev eth0
for url in http://10.0.0.44 http://127.0.0.1 http://10.1.0.4 https://10.1.0.4; do
	on 4 curl -ksS -o /dev/null -w "$url %{http_code}\n" $url:4001/readyz
done

# On another machine too, a node leaves the port of a stopped member alone, unless it has that member's name.
node 5 rsqld -data own -join 10.0.0.1 -token @join-token
kill $! && wait $!
enter 5 rsqld -data other -join 10.0.0.1 -token @join-token >other.log 2>&1 &
ready 10.0.0.5:4002
advice() { on 1 rsqld status | sed -n 's/^advice: .* restart \(.* with --listen\)/\1/p'; }
[ "$(advice)" = 'other with --listen 10.0.0.5:4001' ]
rm -r 5/own
node 5 rsqld -data own -join 10.0.0.1 -token @join-token
[ "$(on 1 rsqld nodes | grep -c ',follower,10.0.0.5:')" = 2 ]
