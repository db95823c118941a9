# Alerts for rsqld. Each names what to do first. They expect one job per cluster, whose name begins with rsqld.
groups:
  - name: rsqld
    rules:
      # The nodes judge their health. These rules add only a delay and a severity.
      - alert: RsqldNoLeader
        expr: max by (job, check, node) (rsqld_health_warnings{check=~"quorum|leader"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "A node reaches no leader or no majority of ready voters"
          action: "Start the stopped voters, or restore the network between them. `rsqld nodes` shows which nodes answer."
      - alert: RsqldVoterUnreachable
        expr: max by (job, check, node) (rsqld_health_warnings{check="unreachable"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The member {{ $labels.node }} is unreachable"
          action: "Start the node again. If it is lost, add another node, and then run `rsqld remove` for this one."
      - alert: RsqldDiskAlmostFull
        expr: max by (job, check, node) (rsqld_health_warnings{check="disk"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} has little disk space: writes fail soon"
          action: "Delete rows, or enlarge the disk. Writes fail when only the reserve (--disk-reserve) is left."
      - alert: RsqldDatabaseBlocked
        expr: max by (job, check, node) (rsqld_health_warnings{check="blocked"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "One write or transaction holds a database, and other writers fail"
          action: "`rsqld status` names the database and the session. Wait for its end, or roll it back with `rsqld cancel ID`."
      - alert: RsqldCertificateExpires
        expr: max by (job, check, node) (rsqld_health_warnings{check="certificate"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.node }} was not renewed"
          action: "The node renews it automatically after two thirds of its lifetime. Its log shows why this has failed."
      - alert: RsqldContentDiffers
        expr: max by (job, check, node) (rsqld_health_warnings{check=~"differs|disputed|wrong_results"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "Nodes have different content, or one has acknowledged wrong results"
          action: "The log names them. A node that differs from a majority heals by itself: check its disk, and run `rsqld verify`."
      - alert: RsqldDatabaseDamaged
        expr: max by (job, check, node) (rsqld_health_warnings{check="damaged"}) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} cannot repair a damaged database"
          action: "`.status` names it, and the log tells why. If no node has an intact copy, restore or drop the database."
      - alert: RsqldNotCompared
        expr: max by (job, check, node) (rsqld_health_warnings{check="not_compared"}) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "There is no recent and complete comparison of all nodes"
          action: "`rsqld verify` names the members that take no part. Start or remove them."
      - alert: RsqldArchiveBehind
        expr: max by (job, check, node) (rsqld_health_warnings{check=~"archive_behind|archive_failing"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} cannot write the newest changes to the archive"
          action: "Its log names the error of the object store. Changes stay in the log up to --log-max-bytes; then the archive has a gap."
      - alert: RsqldArchiveStalled
        expr: max by (job, check, node) (rsqld_health_warnings{check="archive_stalled"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} waits for an answer of the archive's store"
          action: "Check the network to the object store, or the mount of the directory. Snapshots and expiry wait too."
      - alert: RsqldArchiveIncomplete
        expr: max by (job, check, node) (rsqld_health_warnings{check="archive_incomplete"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "Some entries cannot be restored from the archive"
          action: "`rsqld archive verify ADDRESS` names them. Look for a lifecycle rule or a program that deletes objects."
      - alert: RsqldArchiveGap
        expr: max by (job, check, node) (rsqld_health_warnings{check="archive_gap"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "The archive was emptied, or has a gap"
          action: "`rsqld incidents` shows what is lost, and ends the alert. A larger --log-max-bytes allows longer outages of the store."
      - alert: RsqldUnhealthy
        expr: max by (job, check, node) (rsqld_health_warnings{check!~"quorum|leader|unreachable|disk|blocked|database_size|certificate|differs|disputed|wrong_results|damaged|not_compared|archive_behind|archive_failing|archive_stalled|archive_incomplete|archive_gap|upgrade"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The health check {{ $labels.check }} warns{{ with $labels.node }} of {{ . }}{{ end }}"
          action: "`rsqld status` shows the cause and its remedy."
      - alert: RsqldUpgradeUnfinished
        expr: max by (job, check, node) (rsqld_health_warnings{check="upgrade"}) > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "An upgrade has been unfinished for a day"
          action: "`rsqld status` names the nodes that have the old program."

      # This rule repeats the health check database_size, so that the alert can be routed to a tenant.
      - alert: RsqldDatabaseAlmostFull
        expr: max by (job, database) (rsqld_database_bytes / rsqld_database_max_bytes) >= 0.9
        for: 5m
        labels: {severity: warning, check: database_size}
        annotations:
          summary: "The database {{ $labels.database }} has {{ $value | humanizePercentage }} of its maximum size"
          action: "Delete rows, or raise the limit with `rsqld database limit NAME SIZE`."

      # These rules are about the scrapes, trends, past events, and jobs outside of the nodes.
      - alert: RsqldNodeHealed
        expr: time() - (rsqld_healed_timestamp_seconds > 0) < 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has replaced a wrong or damaged copy in the last day"
          action: "`rsqld status` lists the healing. Check the disk of the node."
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
      - alert: RsqldSlowDisk
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(rsqld_log_sync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanizeDuration }} to make writes durable"
          action: "Every write waits for this. Look for other programs that use the disk, or use a faster one."
      - alert: RsqldLeaderWithoutArchive
        expr: (rsqld_role{role="leader"} == 1 unless on (job, instance) rsqld_archive_failing) and on (job) max_over_time(rsqld_archive_failing[1d])
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} leads without an archive: no change is archived"
          action: "Start all nodes with the same --archive. If the archive was turned off on purpose, this alert ends after a day."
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
