# Unit tests of alerts.yml. Run them with `promtool test rules alerts_test.yml`.
rule_files: [alerts.yml]
tests:
  - name: One missed scrape is tolerated.
    interval: 1m
    input_series:
      - {series: 'up{job="pelton",instance="a"}', values: 1 0 1 0 0}
    promql_expr_test:
      - {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 4m, exp_samples: [{labels: '{alertname="PeltonDown"}', value: 1}]}

  - name: A burst of delays is tolerated, and so is a quota.
    interval: 1m
    input_series:
      - {series: 'pelton_slow_requests_total{instance="a",waited_for="disk"}', values: &delays 0 500x20 500+30x20}
      - {series: 'pelton_slow_requests_total{instance="a",waited_for="quota"}', values: 0+30x42}
      - {series: 'pelton_loop_stalls_total{instance="a",shard="0"}', values: *delays}
    promql_expr_test:
      - {expr: *firing, eval_time: 12m, exp_samples: []}
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="PeltonEventLoopStalls"}', value: 1}
          - {labels: '{alertname="PeltonSlowRequests"}', value: 1}

  - name: Busy polling is no shortage of CPU, and work is.
    interval: 1m
    input_series:
      - {series: 'pelton_cpu_limit_cores{instance="a"}', values: 2x60}
      - {series: 'process_cpu_seconds_total{instance="a"}', values: 0+119x60}
      - {series: 'pelton_loop_busy_poll_seconds_total{instance="a",shard="0"}', values: &polling 0+45x30 1351+1x30}
      - {series: 'pelton_loop_busy_poll_seconds_total{instance="a",shard="1"}', values: *polling}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}
      - {expr: *firing, eval_time: 55m, exp_samples: [{labels: '{alertname="PeltonCpuSaturated"}', value: 1}]}

  - name: Leftovers are reported with their prefix and their remedies.
    interval: 1m
    input_series:
      - series: 'pelton_coordinator_memory_fill_ratio{instance="a",shard="0",budget="transactions",largest_prefix="x-"}'
        values: 0.74 0.8
      - {series: 'pelton_coordinator_memory_fill_ratio{instance="a",shard="0",budget="groups"}', values: 0.74 0.75}
      - {series: 'pelton_coordinator_memory_fill_ratio{instance="a",shard="1",budget="groups"}', values: 0.74 0.9}
    alert_rule_test:
      - {alertname: PeltonCoordinatorMemoryFilling, eval_time: 0m, exp_alerts: []}
      - alertname: PeltonCoordinatorMemoryFilling
        eval_time: 1m
        exp_alerts:
          - exp_labels: {instance: a, budget: transactions, largest_prefix: x-, severity: warning}
            exp_annotations:
              summary: >-
                a has used 80% of the memory for new transactional IDs. The largest prefix is "x-". Reuse IDs (in
                Flink, with the transaction naming strategy POOLING), lower transactional.id.expiration.ms, or raise
                pelton.transactions.max.bytes.
          - exp_labels: {instance: a, budget: groups, severity: warning}
            exp_annotations:
              summary: >-
                a has used 90% of the memory for new groups. Use fixed group IDs, delete unused groups, lower
                offsets.retention.minutes, or raise pelton.groups.max.bytes.

  - name: Offline partitions are summed over the shards.
    interval: 1m
    input_series:
      - {series: 'kafka_offline_replicas{instance="a",shard="0"}', values: 0 2 2}
      - {series: 'kafka_offline_replicas{instance="a",shard="1"}', values: 0 1 1}
      - {series: 'kafka_log_directory_online{instance="a",directory="/good"}', values: 1 1 1}
      - {series: 'kafka_log_directory_online{instance="a",directory="/bad"}', values: 1 0 0}
    alert_rule_test:
      - alertname: PeltonPartitionsOffline
        eval_time: 2m
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations: {summary: "3 partitions are offline on a. The broker's log names the cause."}
      - alertname: PeltonLogDirectoryOffline
        eval_time: 2m
        exp_alerts:
          - exp_labels: {instance: a, directory: /bad, severity: critical}
            exp_annotations: {summary: "/bad is offline on a. Repair the disk, then restart."}

  - name: A gap that is repaired soon is tolerated, and a cut of committed records is not.
    interval: 1m
    input_series:
      - {series: 'pelton_impaired_replicas{instance="a",cause="missing_segments"}', values: 1x10 0x9 1x30}
      - {series: 'pelton_committed_truncations_total{instance="a"}', values: 0x2 1x50}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples: [{labels: '{alertname="PeltonCommittedRecordsTruncated"}', value: 1}]
      - {expr: *firing, eval_time: 30m, exp_samples: []}
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="PeltonSegmentsMissing"}', value: 1}]}

  - name: An isolated leader is reported whether or not it has handed over.
    interval: 1m
    input_series:
      - {series: 'pelton_isolation_handovers_total{instance="a"}', values: 0x2 1x40}
      - {series: 'pelton_isolated_partitions{instance="a"}', values: 0x25 2x15}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: &cut [{labels: '{alertname="PeltonLeaderIsolated"}', value: 1}]}
      - {expr: *firing, eval_time: 20m, exp_samples: []}
      - {expr: *firing, eval_time: 30m, exp_samples: *cut}

  - name: Damage fires only if it is not repaired.
    interval: 1m
    input_series:
      - {series: 'pelton_damaged_partitions{instance="a"}', values: 1x2 0x6 2x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: []}
      - {expr: *firing, eval_time: 16m, exp_samples: [{labels: '{alertname="PeltonLogDamaged"}', value: 1}]}

  - name: The first storage error fires, although its series is new.
    interval: 1m
    input_series:
      - {series: 'kafka_request_errors_total{request="Produce",error="KAFKA_STORAGE_ERROR"}', values: _ _ 1x20 2x2}
      - {series: 'kafka_request_errors_total{request="JoinGroup",error="MEMBER_ID_REQUIRED"}', values: 0+5x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: &storage [{labels: '{alertname="PeltonStorageErrors"}', value: 1}]}
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - {expr: *firing, eval_time: 24m, exp_samples: *storage}

  - name: A disk that fills up is reported before it is almost full.
    interval: 1m
    input_series:
      - {series: 'kafka_log_directory_size_bytes{directory="/filling"}', values: 1000x120}
      - {series: 'kafka_log_directory_free_bytes{directory="/filling"}', values: 390-3x120}
      - {series: 'kafka_log_directory_size_bytes{directory="/steady"}', values: 1000x120}
      - {series: 'kafka_log_directory_free_bytes{directory="/steady"}', values: 200x120}
    promql_expr_test:
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="PeltonDiskFillingUp"}', value: 1}]}
      - expr: *firing
        eval_time: 110m
        exp_samples:
          - {labels: '{alertname="PeltonDiskFillingUp"}', value: 1}
          - {labels: '{alertname="PeltonDiskAlmostFull"}', value: 1}

  - name: Only a group that lags and commits nothing is stalled.
    interval: 1m
    input_series:
      - {series: 'kafka_consumergroup_lag{consumergroup="stuck",topic="t",partition="0"}', values: 1+1x30}
      - {series: 'kafka_consumergroup_current_offset{consumergroup="stuck",topic="t",partition="0"}', values: 7x30}
      - {series: 'kafka_consumergroup_lag{consumergroup="busy",topic="t",partition="0"}', values: 500x30}
      - {series: 'kafka_consumergroup_current_offset{consumergroup="busy",topic="t",partition="0"}', values: 0+9x30}
      - {series: 'kafka_consumergroup_lag{consumergroup="idle",topic="t",partition="0"}', values: 0x30}
      - {series: 'kafka_consumergroup_current_offset{consumergroup="idle",topic="t",partition="0"}', values: 7x30}
    alert_rule_test:
      - alertname: PeltonConsumerGroupStalled
        eval_time: 25m
        exp_alerts:
          - exp_labels: {consumergroup: stuck, topic: t, severity: warning}
            exp_annotations: {summary: "Group stuck lags in t and commits no progress."}

  - name: A stalled share group is found whether or not its share coordinator has a replica of the partition.
    interval: 1m
    input_series:
      - {series: 'kafka_topic_partition_current_offset{instance="b",topic="t",partition="0"}', values: 900x30}
      - {series: 'kafka_sharegroup_start_offset{group="stuck",topic="t",partition="0"}', values: 7x30}
      - {series: 'kafka_sharegroup_delivery_complete_records{group="stuck",topic="t",partition="0"}', values: 3x30}
      - {series: 'kafka_sharegroup_lag{group="stuck",topic="t",partition="0"}', values: 890x30}
      - {series: 'kafka_sharegroup_start_offset{group="busy",topic="t",partition="0"}', values: 0+9x30}
      - {series: 'kafka_sharegroup_delivery_complete_records{group="busy",topic="t",partition="0"}', values: 0x30}
      - {series: 'kafka_sharegroup_lag{group="busy",topic="t",partition="0"}', values: 900-9x30}
      - {series: 'kafka_sharegroup_start_offset{group="idle",topic="t",partition="0"}', values: 900x30}
      - {series: 'kafka_sharegroup_delivery_complete_records{group="idle",topic="t",partition="0"}', values: 0x30}
      - {series: 'kafka_sharegroup_lag{group="idle",topic="t",partition="0"}', values: 0x30}
      - {series: 'kafka_sharegroup_start_offset{group="far-stuck",topic="t",partition="0"}', values: 7x30}
      - {series: 'kafka_sharegroup_delivery_complete_records{group="far-stuck",topic="t",partition="0"}', values: 3x30}
      - {series: 'kafka_sharegroup_start_offset{group="far-busy",topic="t",partition="0"}', values: 0+9x30}
      - {series: 'kafka_sharegroup_delivery_complete_records{group="far-busy",topic="t",partition="0"}', values: 0x30}
      - {series: 'kafka_sharegroup_start_offset{group="far-idle",topic="t",partition="0"}', values: 890x30}
      - {series: 'kafka_sharegroup_delivery_complete_records{group="far-idle",topic="t",partition="0"}', values: 10x30}
      - {series: 'kafka_sharegroup_start_offset{group="old",topic="emptied",partition="0"}', values: 7x30}
      - {series: 'kafka_sharegroup_delivery_complete_records{group="old",topic="emptied",partition="0"}', values: 0x30}
      - {series: 'kafka_topic_partition_current_offset{instance="b",topic="emptied",partition="0"}', values: 900x30}
      - {series: 'kafka_log_start_offset{instance="b",topic="emptied",partition="0"}', values: 900x30}
      - {series: 'kafka_log_start_offset{instance="b",topic="t",partition="0"}', values: 899x30}
    alert_rule_test:
      - alertname: PeltonShareGroupStalled
        eval_time: 25m
        exp_alerts:
          - exp_labels: {group: stuck, topic: t, severity: warning}
            exp_annotations: {summary: "Share group stuck lags in t, and its start offset does not move."}
          - exp_labels: {group: far-stuck, topic: t, severity: warning}
            exp_annotations: {summary: "Share group far-stuck lags in t, and its start offset does not move."}

  - name: An outdated metadata copy and unsafe controllers fire.
    interval: 1m
    input_series:
      - {series: pelton_metadata_copy_lag_seconds, values: 0+60x10}
      - {series: pelton_unsafe_controllers, values: 0x5 3x5}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="PeltonMetadataCopyOutdated"}', value: 1}
          - {labels: '{alertname="PeltonUnsafeControllers"}', value: 1}

  - name: Memory, open transactions and certificates fire at their thresholds.
    interval: 1m
    input_series:
      - {series: process_resident_memory_bytes, values: 89x9 91x20}
      - {series: pelton_memory_limit_bytes, values: 100x30}
      - {series: 'pelton_transaction_oldest_open_seconds{shard="1"}', values: 0+60x30}
      - {series: 'pelton_tls_certificate_expiry_timestamp_seconds{listener="SSL"}', values: 1210500x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="PeltonMemoryNearLimit"}', value: 1}
          - {labels: '{alertname="PeltonTransactionOpenTooLong"}', value: 1}
          - {labels: '{alertname="PeltonCertificateExpiresSoon"}', value: 1}

  - name: A restart is tolerated, and what all brokers report fires once.
    interval: 1m
    input_series:
      - {series: 'kafka_cluster_brokers{job="pelton",instance="a",state="fenced"}', values: &outages 1x3 0x5 1x20}
      - {series: 'kafka_cluster_brokers{job="pelton",instance="b",state="fenced"}', values: *outages}
      - {series: 'kafka_under_replicated_partitions{instance="a"}', values: *outages}
      - {series: 'kafka_cluster_offline_partitions{job="pelton",instance="a"}', values: 0x19 2x9}
      - {series: 'kafka_cluster_offline_partitions{job="pelton",instance="b"}', values: 0x19 2x9}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="PeltonBrokersFenced"}', value: 1}
          - {labels: '{alertname="PeltonUnderReplicated"}', value: 1}
          - {labels: '{alertname="PeltonPartitionsWithoutLeader"}', value: 1}

  - name: A controller may restart, and its loss is critical only if the quorum has no reserve left.
    interval: 1m
    input_series:
      - {series: 'kafka_quorum_voter_up{job="three",voter="1"}', values: 1 0 1 0x30}
      - {series: 'kafka_quorum_voter_lag_records{job="three",voter="1"}', values: 0+500x30}
      - {series: 'kafka_quorum_voters{job="three",state="up"}', values: 3 2 3 2x30}
      - {series: 'kafka_quorum_voters{job="three",state="down"}', values: 0 1 0 1x30}
      - {series: 'kafka_quorum_voters{job="one",state="up"}', values: 1x30}
      - {series: 'kafka_quorum_voters{job="one",state="down"}', values: 0x30}
      - {series: 'kafka_quorum_voters{job="five",state="up"}', values: 4x30}
      - {series: 'kafka_quorum_voters{job="five",state="down"}', values: 1x30}
      - {series: 'kafka_quorum_voter_up{job="five",voter="1"}', values: 1x30}
      - {series: 'kafka_quorum_voter_lag_records{job="five",voter="1"}', values: 0+500x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - {expr: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="PeltonControllerDown"}', value: 1}]}
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="PeltonControllerDown",job="three"}', value: 1}
          - {labels: '{alertname="PeltonQuorumAtRisk",job="three"}', value: 1}
          - {labels: '{alertname="PeltonControllerLagging",job="five"}', value: 1}

  - name: A stalled group is found when its coordinator has no replica of the partition.
    interval: 1m
    input_series:
      - {series: 'kafka_topic_partition_current_offset{instance="b",topic="t",partition="0"}', values: 900x30}
      - {series: 'kafka_consumergroup_current_offset{consumergroup="stuck",topic="t",partition="0"}', values: 7x30}
      - {series: 'kafka_consumergroup_current_offset{consumergroup="busy",topic="t",partition="0"}', values: 0+9x30}
      - {series: 'kafka_consumergroup_current_offset{consumergroup="idle",topic="t",partition="0"}', values: 900x30}
      - {series: 'kafka_consumergroup_current_offset{consumergroup="old",topic="emptied",partition="0"}', values: 7x30}
      - {series: 'kafka_topic_partition_current_offset{instance="b",topic="emptied",partition="0"}', values: 900x30}
      - {series: 'kafka_log_start_offset{instance="b",topic="emptied",partition="0"}', values: 900x30}
      - {series: 'kafka_log_start_offset{instance="b",topic="t",partition="0"}', values: 899x30}
    alert_rule_test:
      - alertname: PeltonConsumerGroupStalledOnOtherBroker
        eval_time: 25m
        exp_alerts:
          - exp_labels: {consumergroup: stuck, topic: t, severity: warning}
            exp_annotations: {summary: "Group stuck lags in t and commits no progress."}

  - name: Producer state alerts when a leader refuses producers or a follower stays above its budget.
    interval: 1m
    input_series:
      - {series: 'pelton_producer_batches_rejected_total{instance="a",shard="0"}', values: 0x9 5x70}
      - {series: 'pelton_producer_memory_bytes{instance="a"}', values: 75x29 120x10 75x18 120x20}
      - {series: 'pelton_producer_memory_limit_bytes{instance="a"}', values: 100x80}
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples: &producers [{labels: '{alertname="PeltonProducerMemoryFull"}', value: 1}]
      - {expr: *firing, eval_time: 25m, exp_samples: []}
      - {expr: *firing, eval_time: 40m, exp_samples: []}
      - {expr: *firing, eval_time: 50m, exp_samples: []}
      - {expr: *firing, eval_time: 76m, exp_samples: *producers}

  - name: A short outage of the object store is tolerated, and missing data is not.
    interval: 1m
    input_series:
      - {series: 'pelton_remote_errors_total{instance="a",activity="copy"}', values: 0+3x3 9x20 9+3x80}
      - {series: 'kafka_remote_copy_lag_segments{instance="a",topic="t",partition="0"}', values: &down 5x3 0x20 5x80}
      - {series: 'pelton_remote_loading_partitions{instance="a"}', values: *down}
      - {series: 'pelton_remote_store_mismatches_total{instance="a"}', values: 0x99 1x5}
      - {series: 'pelton_remote_data_errors_total{instance="a"}', values: 0x99 1x5}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: []}
      - expr: *firing
        eval_time: 101m
        exp_samples:
          - {labels: '{alertname="PeltonRemoteDataMissing"}', value: 1}
          - {labels: '{alertname="PeltonRemoteErrors"}', value: 1}
          - {labels: '{alertname="PeltonRemoteMetadataNotLoaded"}', value: 1}
          - {labels: '{alertname="PeltonRemoteStoreMismatch"}', value: 1}
          - {labels: '{alertname="PeltonUploadLag"}', value: 1}

  - name: A group that commits 5 of 100 records a second falls behind, unlike a stopped, delayed or periodic one.
    interval: 1m
    input_series:
      - {series: 'kafka_topic_partition_current_offset{job="pelton",topic="t",partition="0",instance="leader"}', values: 600000+6000x90}
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="slow"}'
        values: 600000+300x90
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="current"}'
        values: 599000+6000x90
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="delayed"}'
        values: 0+6000x90
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="stopped"}'
        values: 600000x90
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="periodic"}'
        values: 600000x14 690000x14 780000x14 870000x14 960000x14 1050000x14
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*FallingBehind"}[25m]))
        eval_time: 25m
        exp_samples: []
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*FallingBehind"}[85m]))
        eval_time: 85m
        exp_samples:
          - {labels: '{consumergroup="slow"}', value: 1}

  - name: A group that slowly catches up after a burst does not fall behind.
    interval: 1m
    input_series:
      - {series: 'kafka_topic_partition_current_offset{job="pelton",topic="t",partition="0",instance="leader"}', values: 0+6000x20 200000+200000x4 1006000+6000x90}
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="g"}'
        values: 0+6000x20 127000+7000x95
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*FallingBehind"}[110m]))
        eval_time: 110m
        exp_samples: []

  - name: Unread records expire for a group that is behind, until retention is raised.
    interval: 1m
    input_series:
      - {series: 'pelton_expiring_end_offset{job="pelton",topic="t",partition="0",instance="leader"}', values: _x10 100x10 stale}
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="behind"}'
        values: 99x30
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="ahead"}'
        values: 100x30
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="unset"}'
        values: -1x30
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*Expiring"}[9m]))
        eval_time: 9m
        exp_samples: []
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*Expiring"}[20m]))
        eval_time: 20m
        exp_samples:
          - {labels: '{consumergroup="behind"}', value: 1}
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*Expiring"}[30s]))
        eval_time: 22m
        exp_samples: []

  - name: Records with old timestamps do not expire unread if the group keeps up.
    interval: 1m
    input_series:
      - {series: 'pelton_expiring_end_offset{job="pelton",topic="t",partition="0",instance="leader"}', values: 6000+6000x30}
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="current"}'
        values: 100+6000x30
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*Expiring"}[30m]))
        eval_time: 30m
        exp_samples: []

  - name: The markers at the end of a quiet topic neither expire unread nor get lost.
    interval: 1m
    input_series:
      - {series: 'pelton_expiring_end_offset{job="pelton",topic="t",partition="0",instance="leader"}', values: 12x10 stale}
      - {series: 'kafka_log_start_offset{job="pelton",topic="t",partition="0",instance="leader"}', values: 0x10 12x20}
      - {series: 'kafka_topic_partition_current_offset{job="pelton",topic="t",partition="0",instance="leader"}', values: 12x30}
      - {series: 'pelton_records_end_offset{job="pelton",topic="t",partition="0",instance="leader"}', values: 10x30}
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="g"}'
        values: 10x30
      - {series: 'pelton_consumergroup_idle_seconds{job="pelton",consumergroup="g"}', values: 0x30}
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".+"}[30m]))
        eval_time: 30m
        exp_samples: []

  - name: Lost offsets fire for an active group, and for 15 minutes after it has moved on.
    interval: 1m
    input_series:
      - series: 'pelton_consumergroup_lost_offsets{job="pelton",topic="t",consumergroup="active"}'
        values: _x5 990x60
      - {series: 'pelton_consumergroup_idle_seconds{job="pelton",consumergroup="active"}', values: 0x65}
      - series: 'pelton_consumergroup_lost_offsets{job="pelton",topic="t",consumergroup="reset"}'
        values: _x5 990 stale
      - {series: 'pelton_consumergroup_idle_seconds{job="pelton",consumergroup="reset"}', values: 0x65}
      - series: 'pelton_consumergroup_lost_offsets{job="pelton",topic="t",consumergroup="abandoned"}'
        values: 990x65
      - {series: 'pelton_consumergroup_idle_seconds{job="pelton",consumergroup="abandoned"}', values: 3600+60x65}
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*LostOffsets"}[4m]))
        eval_time: 4m
        exp_samples: []
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*LostOffsets"}[30s]))
        eval_time: 15m
        exp_samples:
          - {labels: '{consumergroup="active"}', value: 1}
          - {labels: '{consumergroup="reset"}', value: 1}
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*LostOffsets"}[30s]))
        eval_time: 60m
        exp_samples:
          - {labels: '{consumergroup="active"}', value: 1}

  - name: A coordinator without a replica notices lost offsets, but not for a group that deletes what it has read.
    interval: 1m
    input_series:
      - {series: 'kafka_log_start_offset{job="pelton",topic="t",partition="0",instance="leader"}', values: 0x4 1000+1000x30}
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="behind"}'
        values: 10x35
      - {series: 'pelton_consumergroup_idle_seconds{job="pelton",consumergroup="behind"}', values: 0x35}
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="purging"}'
        values: 0x4 500+1000x30
      - {series: 'pelton_consumergroup_idle_seconds{job="pelton",consumergroup="purging"}', values: 0x35}
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*LostOffsets"}[4m]))
        eval_time: 4m
        exp_samples: []
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*LostOffsets"}[30m]))
        eval_time: 30m
        exp_samples:
          - {labels: '{consumergroup="behind"}', value: 1}

  - name: Without a replica, the leader's past ends bound the age. Deleted records and markers have none.
    interval: 1m
    input_series:
      - {series: 'kafka_topic_partition_current_offset{job="pelton",topic="t",partition="0"}', values: 0+100x30}
      - {series: 'kafka_log_start_offset{job="pelton",topic="t",partition="0"}', values: 0x30}
      - {series: 'kafka_topic_partition_current_offset{job="pelton",topic="gone",partition="0"}', values: 100x30}
      - {series: 'kafka_log_start_offset{job="pelton",topic="gone",partition="0"}', values: 100x30}
      - {series: 'kafka_topic_partition_current_offset{job="pelton",topic="marked",partition="0"}', values: 11x30}
      - {series: 'kafka_log_start_offset{job="pelton",topic="marked",partition="0"}', values: 0x30}
      - {series: 'pelton_records_end_offset{job="pelton",topic="marked",partition="0"}', values: 10x30}
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="slow"}'
        values: 1000x30
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="current"}'
        values: 0+100x30
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="gone",partition="0",consumergroup="slow"}'
        values: 10x30
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="marked",partition="0",consumergroup="slow"}'
        values: 10x30
    promql_expr_test:
      - {expr: 'pelton:lag_min_seconds_without_replica', eval_time: 10m, exp_samples: []}
      - expr: max by (consumergroup, topic) (pelton:lag_min_seconds_without_replica)
        eval_time: 30m
        exp_samples:
          - {labels: '{consumergroup="slow",topic="t"}', value: 900}

  - name: A slow group falls behind a batch producer, also when its coordinator moves.
    interval: 1m
    input_series:
      - series: 'kafka_topic_partition_current_offset{job="pelton",topic="t",partition="0"}'
        values: 90000x14 180000x14 270000x14 360000x14 450000x14 540000x14 630000x14
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="slow"}'
        values: 0+300x100
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="moved",instance="a"}'
        values: 0+300x39 stale
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="moved",instance="b"}'
        values: _x40 12000+300x60
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="current"}'
        values: 0+6000x100
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*FallingBehind"}[100m]))
        eval_time: 100m
        exp_samples:
          - {labels: '{consumergroup="slow"}', value: 1}
          - {labels: '{consumergroup="moved"}', value: 1}
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*FallingBehind"}[30s]))
        eval_time: 70m
        exp_samples:
          - {labels: '{consumergroup="slow"}', value: 1}
          - {labels: '{consumergroup="moved"}', value: 1}
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*FallingBehind"}[30s]))
        eval_time: 100m
        exp_samples:
          - {labels: '{consumergroup="slow"}', value: 1}
          - {labels: '{consumergroup="moved"}', value: 1}

  - name: A slow group that seldom commits falls behind, unlike a group that catches up after an outage.
    interval: 1m
    input_series:
      - series: 'kafka_topic_partition_current_offset{job="pelton",topic="t",partition="0"}'
        values: 0+6000x150
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="seldom"}'
        values: 0x14 4500x14 9000x14 13500x14 18000x14 22500x14 27000x14 31500x14 36000x14 40500x14
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="resumed"}'
        values: 0+6000x20 120000x39 127000+7000x90
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*FallingBehind"}[145m]))
        eval_time: 145m
        exp_samples:
          - {labels: '{consumergroup="seldom"}', value: 1}

  - name: A record after old markers does not make them expire unread.
    interval: 15s
    input_series:
      - series: 'pelton_expiring_end_offset{job="pelton",topic="t",partition="0"}'
        values: 11x80
      - series: 'pelton_records_end_offset{job="pelton",topic="t",partition="0"}'
        values: 10x39 stale
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="g"}'
        values: 10x40 12x39
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*Expiring"}[19m]))
        eval_time: 19m
        exp_samples: []

  # promtool ignores a group's own interval, so this loss ends just after a full minute.
  - name: A loss of 90 s fires for 15 minutes if the coordinator has no replica.
    interval: 15s
    input_series:
      - series: 'kafka_log_start_offset{job="pelton",topic="t",partition="0"}'
        values: 0x18 1000x80
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="g"}'
        values: 10x24 1005x74
      - series: 'pelton_consumergroup_idle_seconds{job="pelton",consumergroup="g"}'
        values: 0x99
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="purging"}'
        values: 10x19 1000x79
      - series: 'pelton_consumergroup_idle_seconds{job="pelton",consumergroup="purging"}'
        values: 0x99
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*LostOffsets"}[24m]))
        eval_time: 24m
        exp_samples:
          - {labels: '{consumergroup="g"}', value: 1}
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*LostOffsets"}[30s]))
        eval_time: 20m
        exp_samples:
          - {labels: '{consumergroup="g"}', value: 1}
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*LostOffsets"}[30s]))
        eval_time: 24m
        exp_samples: []

  - name: The log start of a deleted topic is no loss in its successor.
    interval: 15s
    input_series:
      - series: 'kafka_log_start_offset{job="pelton",topic="t",partition="0"}'
        values: 1000x19 0x20
      - series: 'kafka_consumergroup_current_offset{job="pelton",topic="t",partition="0",consumergroup="g"}'
        values: 1000x19 5x20
      - series: 'pelton_consumergroup_idle_seconds{job="pelton",consumergroup="g"}'
        values: 0x99
    promql_expr_test:
      - expr: >-
          count by (consumergroup) (last_over_time(ALERTS{alertstate="firing",alertname=~".*LostOffsets"}[9m]))
        eval_time: 9m
        exp_samples: []

  - name: Alerts about a lasting state end with that state, and not with its first event.
    interval: 1m
    input_series:
      - {series: 'pelton_tls_reload_rejected{instance="a",listener="SSL"}', values: &lasting 0 1x60 0x5}
      - {series: 'kafka_metadata_errors_total{instance="a"}', values: *lasting}
      - {series: 'pelton_remote_unresolved_losses{instance="a"}', values: *lasting}
      - {series: 'pelton_remote_data_errors_total{instance="a"}', values: 0 1x66}
    promql_expr_test:
      - {expr: *firing, eval_time: 0m, exp_samples: []}
      - expr: *firing
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="PeltonCertificateRejected"}', value: 1}
          - {labels: '{alertname="PeltonMetadataErrors"}', value: 1}
          - {labels: '{alertname="PeltonRemoteDataMissing"}', value: 1}
      - {expr: *firing, eval_time: 63m, exp_samples: []}
