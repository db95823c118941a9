found /released.deb
rsqld version | grep '^rsqld 0\.12\.0 '

# The package keeps the settings and does not restart the node, because the operator restarts one after the other.
process=$(property MainPID)
cp /etc/rsqld/rsqld.env /tmp/settings
dpkg --force-confold --install /new.deb
cmp /etc/rsqld/rsqld.env /tmp/settings
has MainPID "$process"
has UnitFileState enabled
has NeedDaemonReload no
rsqld sql -c "insert into city values('Oslo')"

systemctl restart rsqld
cities Lima Oslo
test "$(rsqld version | grep -c '^rsqld 0\.12\.0 ')" = 0
cmp "/proc/$(property MainPID)/exe" /usr/bin/rsqld

# An archive on a mounted file system. /archive.conf has the setting of docs/archive.md.
install -d /mnt/backup /srv/disk
install -d -o rsqld /srv/disk/shop
mount --bind /srv/disk /mnt/backup
echo RSQLD_ARCHIVE=file:///mnt/backup/shop >>/etc/rsqld/rsqld.env
install -D /archive.conf /etc/systemd/system/rsqld.service.d/override.conf
systemctl daemon-reload
systemctl restart rsqld
cities Lima Oslo
await rsqld archive verify file:///mnt/backup/shop
