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

  - name: shop nears its limit after 10 minutes, and blog has none
    interval: 1m
    input_series:
      - {series: 'up{job="rsqld", instance="a"}', values: 1x20}
      - {series: 'rsqld_database_bytes{job="rsqld", instance="a", database="shop"}', values: 800x9 950x10}
      - {series: 'rsqld_database_max_bytes{job="rsqld", instance="a", database="shop"}', values: 1000x20}
      - {series: 'rsqld_database_bytes{job="rsqld", instance="a", database="blog"}', values: 5000x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 18m, exp_samples: [{labels: '{alertname="RsqldDatabaseAlmostFull", job="rsqld"}', value: 1}]}

  - name: the discovery finds no node any more
    interval: 1m
    input_series:
      - {series: 'up{job="rsqld", instance="a"}', values: 1x9 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="RsqldNoNodeUp"}', value: 1}]}

  - name: the archive stalls on a without an error, fails on b, lacks entries on c, and is behind on d
    interval: 1m
    input_series:
      - {series: 'up{job="rsqld", instance="a"}', values: 1x30}
      - {series: 'rsqld_archive_waiting_seconds{job="rsqld", instance="a"}', values: 0x9 0+60x20}
      - {series: 'rsqld_archive_failing{job="rsqld", instance="b"}', values: 0 1 0x7 1x20}
      - {series: 'rsqld_archive_missing_entries{job="rsqld", instance="c"}', values: 0x9 3x20}
      - {series: 'rsqld_archive_age_seconds{job="rsqld", instance="d"}', values: 65x9 65+60x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="RsqldArchiveStalled", job="rsqld", instance="a"}', value: 1}
          - {labels: '{alertname="RsqldArchiveBehind", job="rsqld", instance="b"}', value: 1}
          - {labels: '{alertname="RsqldArchiveIncomplete", job="rsqld", instance="c"}', value: 1}
          - {labels: '{alertname="RsqldArchiveBehind", job="rsqld", instance="d"}', value: 1}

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

  - name: one cluster differs for an hour, one lacks a member, one is never compared, and one has turned comparisons off
    interval: 5m
    input_series:
      - {series: 'up{job="rsqld", instance="a"}', values: 1x100}
      - {series: 'rsqld_verify_result{job="rsqld", instance="a", result="differs"}', values: 0x11 1x11 0x76}
      - {series: 'rsqld_damaged_databases{job="rsqld-torn", instance="e"}', values: 0x40 1x59}
      - {series: 'rsqld_verify_result{job="rsqld-less", instance="b", result="incomplete"}', values: 1x100}
      - {series: 'rsqld_verify_timestamp_seconds{job="rsqld-late", instance="c"}', values: 0x100}
      - {series: 'rsqld_verify_interval_seconds{job="rsqld-late", instance="c"}', values: 3600x100}
      - {series: 'rsqld_verify_timestamp_seconds{job="rsqld-off", instance="d"}', values: 0x100}
      - {series: 'rsqld_verify_interval_seconds{job="rsqld-off", instance="d"}', values: 0x100}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}
      - {expr: *firing, eval_time: 90m, exp_samples: [{labels: '{alertname="RsqldContentDiffers", job="rsqld"}', value: 1}]}
      - expr: *firing
        eval_time: 6h
        exp_samples:
          - {labels: '{alertname="RsqldDatabaseDamaged", job="rsqld-torn", instance="e"}', value: 1}
          - {labels: '{alertname="RsqldNotCompared", job="rsqld-less", instance="b"}', value: 1}
          - {labels: '{alertname="RsqldNotCompared", job="rsqld-late", instance="c"}', value: 1}
