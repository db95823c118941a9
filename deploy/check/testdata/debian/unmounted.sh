# The boot after upgrade.sh has not mounted the archive. The node serves all the same.
test ! -e /mnt/backup/shop
cities Lima Oslo
has NRestarts 0
rsqld sql -c "insert into city values('Rome')"

# When the file system arrives, the same process writes to it.
process=$(property MainPID)
mount --bind /srv/disk /mnt/backup
archived() {
	rm -f /tmp/restored.sqlite
	rsqld archive restore file:///mnt/backup/shop -o /tmp/restored.sqlite && grep -q Rome /tmp/restored.sqlite
}
await archived
has MainPID "$process"
