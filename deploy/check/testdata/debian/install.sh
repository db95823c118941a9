found /new.deb

# systemd restarts a node that is killed or crashes, and nothing is lost.
restarts=0
for signal in KILL SEGV; do
	systemctl kill --signal $signal rsqld
	await has NRestarts $((restarts += 1))
	cities Lima
done
systemctl stop rsqld
has Result success
systemctl start rsqld
cities Lima

# A purge stops the service and deletes the secret, but keeps the data.
dpkg --purge rsqld
has ActiveState inactive
has LoadState not-found
test ! -e /etc/rsqld/rsqld.env
test ! -L /etc/systemd/system/multi-user.target.wants/rsqld.service
test -e /var/lib/rsqld/node.json
