# Alerts for rsqld. Each names what to do first. They expect one job per cluster, whose name begins with rsqld.
groups:
  - name: rsqld
    rules:
      - alert: RsqldNoNodeUp
        expr: max by (job) (up{job=~"rsqld.*"}) == 0 or absent(up{job=~"rsqld.*"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node answers Prometheus, so no other alert can fire"
          action: "Start the nodes. If they run, the page Targets of Prometheus shows the error, such as an expired token."
      - alert: RsqldNodeDown
        expr: up{job=~"rsqld.*"} == 0 and on (job) max by (job) (up) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          action: "Start the node. If it was removed from the cluster, remove it from the targets."
      - alert: RsqldNoLeader
        expr: rsqld_leader_known == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader and refuses writes"
          action: "Start the stopped voters, or restore the network between them. `rsqld nodes` shows which nodes answer."
      - alert: RsqldVoterUnreachable
        expr: rsqld_reachable_voters < rsqld_voters and on (instance) rsqld_role{role="leader"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A voter is unreachable: the cluster tolerates fewer failures"
          action: "Start the node again, or replace it with `rsqld replace OLD NEW`."
      - alert: RsqldDiskAlmostFull
        expr: rsqld_disk_free_bytes < 2 * rsqld_disk_reserve_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk space: writes fail soon"
          action: "Delete rows, or enlarge the disk. Writes fail when only the reserve (--disk-reserve) is left."
      - alert: RsqldDatabaseAlmostFull
        expr: max by (job, database) (rsqld_database_bytes / rsqld_database_max_bytes) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The database {{ $labels.database }} has {{ $value | humanizePercentage }} of its maximum size"
          action: "Delete rows, or raise the limit with `rsqld database limit NAME SIZE`."
      - alert: RsqldSlowDisk
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(rsqld_log_sync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanizeDuration }} to make writes durable"
          action: "Every write waits for this. Look for other programs that use the disk, or use a faster one."
      - alert: RsqldCertificateExpires
        expr: rsqld_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          action: "The node renews it automatically after two thirds of its lifetime. Its log shows why this has failed."
      - alert: RsqldContentDiffers
        expr: max by (job) (rsqld_verify_result{result="differs"}) == 1 or min by (job) (time() - (rsqld_healed_timestamp_seconds > 0)) < 86400
        labels: {severity: warning}
        annotations:
          summary: "Nodes have different content, or one was healed in the last day"
          action: "The log names them. A node that differs from a majority heals by itself: check its disk, and run `rsqld verify`."
      - alert: RsqldDatabaseDamaged
        expr: rsqld_damaged_databases > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot repair a damaged database"
          action: "`.status` names it, and the log tells why. If no node has an intact copy, restore or drop the database."
      - alert: RsqldNotCompared
        expr: time() - rsqld_verify_timestamp_seconds > 2 * (rsqld_verify_interval_seconds > 0) + 3600 or max without (result) (rsqld_verify_result{result="incomplete"}) == 1
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows no recent comparison of all nodes"
          action: "`rsqld verify` names the members that take no part. Start or remove them."
      - alert: RsqldArchiveBehind
        expr: rsqld_archive_age_seconds > 300 or rsqld_archive_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write the newest changes to the archive"
          action: "Its log names the error of the object store. Changes stay in the log up to --log-max-bytes; then the archive has a gap."
      - alert: RsqldArchiveStalled
        expr: rsqld_archive_waiting_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} waits for an answer of the archive's store"
          action: "Check the network to the object store, or the mount of the directory. Snapshots and expiry wait too."
      - alert: RsqldLeaderWithoutArchive
        expr: (rsqld_role{role="leader"} == 1 unless on (job, instance) rsqld_archive_failing) and on (job) max_over_time(rsqld_archive_failing[1d])
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} leads without an archive: no change is archived"
          action: "Start all nodes with the same --archive. If the archive was turned off on purpose, this alert ends after a day."
      - alert: RsqldArchiveIncomplete
        expr: rsqld_archive_missing_entries > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} entries cannot be restored from the archive"
          action: "`rsqld archive verify ADDRESS` names them. Look for a lifecycle rule or a program that deletes objects."
      - alert: RsqldArchiveGap
        expr: increase(rsqld_archive_gaps_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Changes have left the log before they were archived"
          action: "The moments in the gap cannot be restored. `rsqld archive list ADDRESS` shows it. A larger --log-max-bytes allows longer outages."
      - alert: RsqldArchiveNeverVerified
        expr: count by (job) (rsqld_archive_failing) unless on (job) rsqld_archive_verified_timestamp_seconds
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "The archive was never verified"
          action: "Run `rsqld archive verify ADDRESS` every day, with credentials that may write its result."
      - alert: RsqldArchiveNotVerified
        expr: time() - max by (job) (rsqld_archive_verified_timestamp_seconds) > 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The archive was not verified for {{ $value | humanizeDuration }}"
          action: "Run `rsqld archive verify ADDRESS` every day, and look for its error."
