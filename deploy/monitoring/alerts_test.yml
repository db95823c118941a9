# promtool test rules alerts_test.yml. Each test compares all alerts that fire, so a false alarm fails it too.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: one node stops after 10 minutes, and the other one after 30
    interval: 1m
    input_series:
      - {series: 'up{job="rsqld", instance="a"}', values: 1x9 0x40}
      - {series: 'up{job="rsqld", instance="b"}', values: 1x29 0x20}
      - {series: 'up{job="rsqld-other", instance="c"}', values: 1x50}
      - {series: 'up{job="web", instance="d"}', values: 0x50}
    promql_expr_test:
      - {expr: &firing 'count by (alertname, job, instance) (ALERTS{alertstate="firing"})', eval_time: 12m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="RsqldNodeDown", job="rsqld", instance="a"}', value: 1}]}
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="RsqldNoNodeUp", job="rsqld"}', value: 1}]}

  - name: the discovery finds no node any more
    interval: 1m
    input_series:
      - {series: 'up{job="rsqld", instance="a"}', values: 1x9 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="RsqldNoNodeUp"}', value: 1}]}

  - name: b has no archive and leads after 10 minutes, a stops later, and another cluster never had an archive
    interval: 1m
    input_series:
      - {series: 'up{job="rsqld", instance="b"}', values: 1x60}
      - {series: 'rsqld_archive_failing{job="rsqld", instance="a"}', values: 0x29 stale}
      - {series: 'rsqld_role{job="rsqld", instance="a", role="leader"}', values: 1x9 0x19 stale}
      - {series: 'rsqld_role{job="rsqld", instance="b", role="leader"}', values: 0x9 1x50}
      - {series: 'rsqld_role{job="rsqld-other", instance="c", role="leader"}', values: 1x60}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: &without [{labels: '{alertname="RsqldLeaderWithoutArchive", job="rsqld", instance="b"}', value: 1}]}
      - {expr: *firing, eval_time: 55m, exp_samples: *without}

  - name: one archive is never verified, one was verified 6 days ago, and one just now, which only its leader knows
    interval: 5m
    input_series:
      - {series: 'up{job="rsqld", instance="a"}', values: 1x320}
      - {series: 'rsqld_archive_failing{job="rsqld", instance="a"}', values: 0x320}
      - {series: 'rsqld_archive_failing{job="rsqld-old", instance="b"}', values: 0x320}
      - {series: 'rsqld_archive_verified_timestamp_seconds{job="rsqld-old", instance="b"}', values: -518400+0x320}
      - {series: 'rsqld_archive_failing{job="rsqld-new", instance="c"}', values: 0x320}
      - {series: 'rsqld_archive_failing{job="rsqld-new", instance="d"}', values: 0x320}
      - {series: 'rsqld_archive_verified_timestamp_seconds{job="rsqld-new", instance="c"}', values: 0x320}
    promql_expr_test:
      - {expr: *firing, eval_time: 23h, exp_samples: []}
      - expr: *firing
        eval_time: 26h
        exp_samples:
          - {labels: '{alertname="RsqldArchiveNeverVerified", job="rsqld"}', value: 1}
          - {labels: '{alertname="RsqldArchiveNotVerified", job="rsqld-old"}', value: 1}

  - name: each check warns after an hour and raises one alert, even if two nodes report it
    interval: 5m
    input_series:
      - {series: 'up{job="rsqld", instance="a"}', values: 1x320}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="b", check="clock"}', values: &warns 0x11 1x308}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="quorum"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="leader"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="unreachable"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="disk"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="blocked"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="database_size"}', values: *warns}
      - {series: 'rsqld_database_bytes{job="rsqld", instance="a", database="shop"}', values: 89x11 90x308}
      - {series: 'rsqld_database_max_bytes{job="rsqld", instance="a", database="shop"}', values: 100x320}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="certificate"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="differs"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="disputed"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="wrong_results"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="damaged"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="not_compared"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="archive_behind"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="archive_failing"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="archive_stalled"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="archive_incomplete"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="archive_gap"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="upgrade"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="clock"}', values: *warns}
      - {series: 'rsqld_health_warnings{job="rsqld", instance="a", check="of_a_later_release"}', values: *warns}
    promql_expr_test:
      - {expr: *firing, eval_time: 55m, exp_samples: []}
      - expr: count by (alertname, check, database) (ALERTS{alertstate="firing"})
        eval_time: 26h
        exp_samples:
          - {labels: '{alertname="RsqldNoLeader", check="quorum"}', value: 1}
          - {labels: '{alertname="RsqldNoLeader", check="leader"}', value: 1}
          - {labels: '{alertname="RsqldVoterUnreachable", check="unreachable"}', value: 1}
          - {labels: '{alertname="RsqldDiskAlmostFull", check="disk"}', value: 1}
          - {labels: '{alertname="RsqldDatabaseBlocked", check="blocked"}', value: 1}
          - {labels: '{alertname="RsqldDatabaseAlmostFull", check="database_size", database="shop"}', value: 1}
          - {labels: '{alertname="RsqldCertificateExpires", check="certificate"}', value: 1}
          - {labels: '{alertname="RsqldContentDiffers", check="differs"}', value: 1}
          - {labels: '{alertname="RsqldContentDiffers", check="disputed"}', value: 1}
          - {labels: '{alertname="RsqldContentDiffers", check="wrong_results"}', value: 1}
          - {labels: '{alertname="RsqldDatabaseDamaged", check="damaged"}', value: 1}
          - {labels: '{alertname="RsqldNotCompared", check="not_compared"}', value: 1}
          - {labels: '{alertname="RsqldArchiveBehind", check="archive_behind"}', value: 1}
          - {labels: '{alertname="RsqldArchiveBehind", check="archive_failing"}', value: 1}
          - {labels: '{alertname="RsqldArchiveStalled", check="archive_stalled"}', value: 1}
          - {labels: '{alertname="RsqldArchiveIncomplete", check="archive_incomplete"}', value: 1}
          - {labels: '{alertname="RsqldArchiveGap", check="archive_gap"}', value: 1}
          - {labels: '{alertname="RsqldUpgradeUnfinished", check="upgrade"}', value: 1}
          - {labels: '{alertname="RsqldUnhealthy", check="clock"}', value: 1}
          - {labels: '{alertname="RsqldUnhealthy", check="of_a_later_release"}', value: 1}

  - name: a node heals after an hour
    interval: 5m
    input_series:
      - {series: 'up{job="rsqld", instance="a"}', values: 1x320}
      - {series: 'rsqld_healed_timestamp_seconds{job="rsqld", instance="a"}', values: 0x11 3600x308}
    promql_expr_test:
      - {expr: *firing, eval_time: 55m, exp_samples: []}
      - {expr: *firing, eval_time: 2h, exp_samples: [{labels: '{alertname="RsqldNodeHealed", job="rsqld", instance="a"}', value: 1}]}
      - {expr: *firing, eval_time: 26h, exp_samples: []}
