# Cases of the alerts that take days to fire, evaluated in large steps.
rule_files: [../../../monitoring/alerts.yaml]
evaluation_interval: 2h
tests:
  - name: backups that are missing, old, paused or do not boot
    interval: 2h
    input_series:
      - series: 'holdfast_backup_missing{job="holdfast",instance="h1",vm="db"}'
        values: "1+0x25"
      - series: 'holdfast_backup_last_good_timestamp_seconds{job="holdfast",instance="h1",vm="web"}'
        values: "-600000+0x25"
      - series: 'holdfast_backup_test_failed{job="holdfast",instance="h1",vm="web"}'
        values: "1+0x25"
      - series: 'holdfast_standby_late{job="holdfast",instance="h1",vm="mail"}'
        values: "1+0x25"
      - series: 'holdfast_backup_schedule_paused{job="holdfast",instance="h1",vm="web",schedule="nightly"}'
        values: "1+0x25"
      - series: 'holdfast_backup_job_failed_vms{job="holdfast",instance="h1",backup_job="gold"}'
        values: "3+0x25"
      - series: 'holdfast_backup_job_paused{job="holdfast",instance="h1",backup_job="all"}'
        values: "1+0x25"
    promql_expr_test:
      - expr: &firing sum without (alertstate, job, severity) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="HoldfastStandbyLate",vm="mail"}', value: 1 }
          - { labels: '{alertname="HoldfastBackupTestFailed",vm="web"}', value: 1 }
          - { labels: '{alertname="HoldfastBackupJobFailed",backup_job="gold"}', value: 1 }
      - expr: *firing
        eval_time: 50h
        exp_samples:
          - { labels: '{alertname="HoldfastStandbyLate",vm="mail"}', value: 1 }
          - { labels: '{alertname="HoldfastBackupTestFailed",vm="web"}', value: 1 }
          - { labels: '{alertname="HoldfastBackupJobFailed",backup_job="gold"}', value: 1 }
          - { labels: '{alertname="HoldfastBackupJobPaused",backup_job="all"}', value: 1 }
          - { labels: '{alertname="HoldfastBackupOld",vm="web"}', value: 1 }
          - { labels: '{alertname="HoldfastBackupPaused",vm="web",schedule="nightly"}', value: 1 }
          - { labels: '{alertname="HoldfastVmWithoutBackup",vm="db"}', value: 1 }
