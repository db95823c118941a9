# Precedes the script of each boot in TestDebian. Each command is a check.
set -eux
export HOME=/root RSQLD_CRED=/var/lib/rsqld/admin.pem

# await repeats a command until it succeeds. The limit only ends a hang.
await() {
	tries=240
	until "$@"; do
		test $((tries -= 1)) -gt 0
		sleep 0.5
	done
}

property() { systemctl show --value --property="$1" rsqld; }
has() { test "$(property "$1")" = "$2"; }

# cities checks the rows as soon as the node is ready.
cities() {
	await rsqld health --ready
	test "$(rsqld sql --format list -c "select group_concat(name, ' ') from city")" = "$*"
}

# found installs a package and creates a cluster, as docs/install.md describes.
found() {
	dpkg --install "$1"
	has UnitFileState disabled
	has ActiveState inactive
	systemd-analyze verify rsqld.service

	# Without a configuration, it creates no cluster and is not restarted.
	systemctl start rsqld
	await has ActiveState failed
	has ExecMainStatus 2
	has NRestarts 0

	printf 'RSQLD_JOIN=db1:4001\nRSQLD_JOIN_SECRET=5f0c8e1d7a3b4926c1d0e9f8a7b6c5d4\n' >>/etc/rsqld/rsqld.env
	systemctl enable --now rsqld
	await sh -c 'journalctl --unit rsqld | grep -q "this node waits for its cluster"'
	(set -a && . /etc/rsqld/rsqld.env && rsqld init db1:4001)
	await rsqld health --ready
	rsqld sql -c "create table city(name text); insert into city values('Lima')"
	test "$(stat --format='%U %a' /var/lib/rsqld)" = 'rsqld 700'
	test "$(stat --format='%U %a' /var/lib/rsqld/admin.pem)" = 'rsqld 600'
	test "$(stat --format='%U %a' /etc/rsqld/rsqld.env)" = 'root 600'
}
