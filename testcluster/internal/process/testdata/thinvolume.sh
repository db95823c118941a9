# ext4 on a sparse file whose storage runs full, for TestThinVolume. The script runs in namespaces of its own.
set -eu
ip link set lo up
mkdir pool volume
mount -t tmpfs -o size=1g tmpfs pool
truncate -s 500M pool/image
mkfs.ext4 -q -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 pool/image
fallocate -l 500M pool/image # fstrim then frees all but the file system's own blocks
mount -o loop pool/image volume
fstrim volume

sql() { rsqld sql --data volume/node --format list --level linearizable -c "$1"; }
start() {
	rsqld --data volume/node >>node.log 2>&1 &
	until sql 'select 1' >/dev/null 2>&1; do kill -0 $!; sleep 0.1; done
}

start
sql 'create table t(a)'
sync -f volume
cat /dev/zero >pool/rest || [ -s pool/rest ]
rows=0
while sql "insert into t values(printf('%.900000c', 'x'))"; do rows=$((rows + 1)); done
wait $! || echo "the node has stopped after $rows rows"

rm pool/rest
start # without a reboot
echo "all rows: $(sql "select count(*) >= $rows from t where a = printf('%.900000c', 'x')")"
rsqld incidents --data volume/node
