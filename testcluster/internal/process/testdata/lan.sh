# Five hosts on a bridge, 10.0.0.1 to 10.0.0.5. The scripts that source this file run in namespaces of their own.
set -eu
export no_proxy='*'
mount -t tmpfs tmpfs /run
ip link set lo up
ip link add lan up type bridge
ip address add 10.0.0.254/24 dev lan

# lease HOST [NUMBER] gives a host the address 10.0.0.NUMBER, or none.
lease() {
	ip -4 -n "h$1" address flush dev eth0
	[ $# = 1 ] || ip -n "h$1" address add "10.0.0.$2/24" dev eth0
}

for host in 1 2 3 4 5; do
	mkdir $host
	ip netns add h$host
	ip link add port$host master lan up type veth peer name eth0 netns h$host
	lease $host $host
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
