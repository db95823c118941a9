# What happens to a cluster after its first day, for TestSecondDay. Nobody repairs anything, and no process that ends
# is started again. program.sh says how the hosts run their nodes:
#
#	data            the data directory
#	run HOST FLAG…  replaces its process with the node of a host
#	first           the number of host 1's new address, which is 1 if the commands contain that address
#	ready HOST      succeeds if a host can write
#	names           the name server, see runNameServer
#	write HOST      stores a row in the table note
. "$(dirname "$0")/lan.sh"

: >zone
echo 'nameserver 10.0.0.254' >resolv.conf
mount --bind resolv.conf /etc/resolv.conf
. ./program.sh
names 10.0.0.254:53 zone >dns.log 2>&1 &

# connect NUMBER… gives the first hosts their addresses, their names app1, app2, …, and the common name app.
connect() {
	host=0
	for number; do
		host=$((host + 1))
		ip -n h$host address show dev eth0 | grep -q " 10.0.0.$number/" || lease $host "$number"
		printf '10.0.0.%s app%s.\n10.0.0.%s app.\n' "$number" $host "$number"
	done >zone.new
	mv zone.new zone
}

start() {
	(run "$@") >>"$1.log" 2>&1 &
	echo $! >"$1.pid"
}

# cut HOST… cuts the power of hosts, which return without an address.
cut() {
	for host; do
		kill -KILL "$(cat "$host.pid")"
		wait "$(cat "$host.pid")" || [ $? = 137 ]
		lease "$host"
	done
}

eventually() { until "$@" >last.log 2>&1; do sleep 0.2; done; }
ask() {
	asked=$1
	shift
	on "$asked" rsqld "$@" --data "$data"
}
lists() { [ "$(ask 1 nodes | grep -cE "$2")" = "$1" ]; }

# check HOST… lets each host store a row, and requires that the first three have all acknowledged ones.
rows=0
check() {
	for host; do
		eventually ready "$host"
		write "$host"
		rows=$((rows + 1))
	done
	for host in 1 2 3; do
		found=$(ask $host sql --level linearizable --format list -c 'select count(*) from note')
		echo "host $host has $found of $rows rows"
		[ "$found" = $rows ]
	done
	[ "$(cat ?/"$data"/node.json | grep '"cluster"' | sort -u | wc -l)" = 1 ]
}

# reboot NUMBER… starts the three nodes before their hosts get addresses.
reboot() {
	cut 1 2 3
	for host in 1 2 3; do
		mv $host.log $host.before-$rows
		start $host
		eventually grep -E 'node is up|waits for its network' $host.log
	done
	connect "$@"
}

echo first start
for host in 1 2 3; do start $host; done
connect 1 2 3
eventually lists 3 ',(leader|follower),'
check 1 2 3

echo power cut
reboot 1 2 3
check 1 2 3

echo new addresses, one of them from another host
reboot "$first" 3 13
eventually lists 3 ",(10.0.0.$first|10.0.0.3|10.0.0.13|app.):4001"
check 1 2 3

echo a further voter, and a learner
start 4
start 5 -learner
connect "$first" 3 13 4 5
eventually lists 4 ',(leader|follower),'
check 1 2 3 4 5

echo both disappear, and the others move again
cut 4 5
reboot "$first" 22 4
eventually lists 2 '^[123],.*,(10.0.0.22|10.0.0.4|app2|app3):4001'
check 1 2 3

if grep 'another cluster' ?.log ?.before-*; then exit 1; fi
echo one cluster
