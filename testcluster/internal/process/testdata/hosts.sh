# Four hosts on a bridge, for TestReadmeOnThreeHosts. The script runs in namespaces of its own.
set -eu
mount -t tmpfs tmpfs /run
ip link add lan up type bridge
for host in 1 2 3 4; do
	mkdir $host
	ip netns add h$host
	ip link add port$host master lan up type veth peer name eth0 netns h$host
	ip -n h$host address add 10.0.0.$host/24 dev eth0
	ip -n h$host link set eth0 up
	ip -n h$host link set lo up
done

# enter HOST COMMAND… replaces its process with a command in the network and the directory of a host.
enter() {
	cd "$1"
	network=/run/netns/h$1
	shift
	exec nsenter --net="$network" "$@"
}
on() { (enter "$@"); }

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
ip -n h4 address flush dev eth0
ip -n h4 address add 10.0.0.44/24 dev eth0
enter 4 rsqld -join 10.0.0.2 -token @join-token >4.log 2>&1 &
ready 10.0.0.44
enter 1 rsqld -data second -join 10.0.0.1 -token @rsqld-data/join-token >second.log 2>&1 &
ready 10.0.0.1:4002
