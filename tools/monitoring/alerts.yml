# Prometheus alerting rules for Pelton. Add this file to rule_files, and scrape the broker in a job named "pelton".
groups:
  - name: pelton
    rules:
      - alert: PeltonDown
        expr: up{job=~"pelton.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}. Check that the broker is running."

      - alert: PeltonPartitionsOffline
        expr: sum without (shard) (kafka_offline_replicas) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions are offline on {{ $labels.instance }}. The broker's log names the cause."

      - alert: PeltonLogDirectoryOffline
        expr: kafka_log_directory_online == 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} is offline on {{ $labels.instance }}. Repair the disk, then restart."

      - alert: PeltonLogDamaged
        # A cluster usually repairs a finding within seconds.
        expr: pelton_damaged_partitions > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions are damaged on {{ $labels.instance }}. Run pelton-cli cluster status."

      - alert: PeltonStorageErrors
        # A series appears with its first error, which increase() alone would miss.
        expr: |
          increase(kafka_request_errors_total{error="KAFKA_STORAGE_ERROR"}[5m]) > 0
          or (kafka_request_errors_total{error="KAFKA_STORAGE_ERROR"}
              unless last_over_time(kafka_request_errors_total{error="KAFKA_STORAGE_ERROR"}[1h] offset 5m))
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.request }} requests fail on {{ $labels.instance }}. A disk is full or has failed."

      - alert: PeltonDiskAlmostFull
        expr: kafka_log_directory_free_bytes / kafka_log_directory_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has less than 10% free space."

      - alert: PeltonDiskFillingUp
        expr: |
          predict_linear(kafka_log_directory_free_bytes[1h], 4 * 3600) < 0
          and kafka_log_directory_free_bytes / kafka_log_directory_size_bytes < 0.4
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} will be full within 4 hours at the current rate."

      - alert: PeltonSlowRequests
        # A throttled client is slow on purpose, and a client that does not read delays only itself.
        expr: increase(pelton_slow_requests_total{waited_for!~"quota|client"}[5m]) > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Requests on {{ $labels.instance }} keep waiting for {{ $labels.waited_for }}. Its log lists them."

      - alert: PeltonEventLoopStalls
        expr: max without (shard) (rate(pelton_loop_stalls_total[5m])) > 0.2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A shard of {{ $labels.instance }} stalls every few seconds. Its log names the cause."

      - alert: PeltonConsumerGroupStalled
        # min_over_time() keeps a quiet partition from matching when its first record in a long time arrives.
        expr: |
          count without (partition, group) (
            min_over_time(kafka_consumergroup_lag[10m]) > 0 and changes(kafka_consumergroup_current_offset[10m]) == 0
            unless kafka_consumergroup_current_offset
              >= on (job, instance, topic, partition) group_left () pelton_records_end_offset
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.consumergroup }} lags in {{ $labels.topic }} and commits no progress."

      # The next rules take a partition's offsets from any broker, because a coordinator may have no replica of it.
      # This is the part of the lag that is older than 5 minutes. It continues when a leader or a coordinator moves.
      - record: pelton:overdue_offsets
        expr: |
          sum without (partition) (clamp_min(
            -max by (job, consumergroup, topic, partition) (last_over_time(kafka_consumergroup_current_offset[2m]) >= 0)
              + on (job, topic, partition) group_left ()
              max by (job, topic, partition) (last_over_time(kafka_topic_partition_current_offset[5m] offset 5m)), 0))

      # These two give a lower bound of the age where the coordinator has no replica, and so reports none.
      - record: pelton:first_unread_offset
        expr: |
          (kafka_consumergroup_current_offset >= 0 unless kafka_consumergroup_lag) + clamp_min(
            -kafka_consumergroup_current_offset
              + on (job, topic, partition) group_left () max by (job, topic, partition) (kafka_log_start_offset), 0)
          unless kafka_consumergroup_current_offset
            >= on (job, topic, partition) group_left () max by (job, topic, partition) (pelton_records_end_offset)

      - record: pelton:lag_min_seconds_without_replica
        expr: |
          max without (partition) (kafka_consumergroup_current_offset * 0 + (
            (pelton:first_unread_offset < on (job, topic, partition) group_left ()
              max by (job, topic, partition) (kafka_topic_partition_current_offset offset 1d)) * 0 + 86400
            or (pelton:first_unread_offset < on (job, topic, partition) group_left ()
              max by (job, topic, partition) (kafka_topic_partition_current_offset offset 6h)) * 0 + 21600
            or (pelton:first_unread_offset < on (job, topic, partition) group_left ()
              max by (job, topic, partition) (kafka_topic_partition_current_offset offset 1h)) * 0 + 3600
            or (pelton:first_unread_offset < on (job, topic, partition) group_left ()
              max by (job, topic, partition) (kafka_topic_partition_current_offset offset 15m)) * 0 + 900
            or (pelton:first_unread_offset < on (job, topic, partition) group_left ()
              max by (job, topic, partition) (kafka_topic_partition_current_offset offset 5m)) * 0 + 300
            or (pelton:first_unread_offset < on (job, topic, partition) group_left ()
              max by (job, topic, partition) (kafka_topic_partition_current_offset offset 1m)) * 0 + 60
          ))

      - alert: PeltonConsumerGroupFallingBehind
        # Batches make the lag rise and fall, so both its peaks and its troughs must rise, the troughs by 1% of the
        # group's progress. After a burst or an outage, the peaks rise for only 20 minutes, which `for` outlasts.
        expr: |
          (min_over_time(pelton:overdue_offsets[20m]) - min_over_time(pelton:overdue_offsets[20m] offset 20m)
            and max_over_time(pelton:overdue_offsets[20m]) > max_over_time(pelton:overdue_offsets[20m] offset 20m)
          ) > 0.01 * sum without (partition) (
            max by (job, consumergroup, topic, partition) (max_over_time(kafka_consumergroup_current_offset[20m]))
            - min by (job, consumergroup, topic, partition) (min_over_time(kafka_consumergroup_current_offset[20m])) > 0
          )
        for: 25m
        labels: {severity: warning}
        annotations:
          summary: "The lag of group {{ $labels.consumergroup }} in {{ $labels.topic }} keeps growing. Add consumers."

      - alert: PeltonUnreadRecordsExpiring
        # Records with old timestamps are expiring when they arrive, so the group gets 2 minutes to commit them.
        # A new record after old markers makes those look like records, until the group commits within `for`.
        expr: |
          count without (partition, group) (
            (kafka_consumergroup_current_offset >= 0)
              < on (job, topic, partition) group_left () max by (job, topic, partition) (pelton_expiring_end_offset)
              < on (job, topic, partition) group_left ()
                max by (job, topic, partition) (pelton_expiring_end_offset offset 2m)
            unless kafka_consumergroup_current_offset
              >= on (job, topic, partition) group_left () max by (job, topic, partition) (pelton_records_end_offset)
          )
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Retention will soon delete records of {{ $labels.topic }} that group {{ $labels.consumergroup }} has not
            read. Raise the topic's retention, or let the group catch up.

      - alert: PeltonConsumerGroupLostOffsets
        # A consumer soon commits past its loss, so the alert stays for 15 minutes.
        expr: |
          max without (group) (
            max_over_time(pelton_consumergroup_lost_offsets[15m])
            or max_over_time(pelton:lost_offsets_without_replica[15m])
          )
          and on (job, consumergroup) pelton_consumergroup_idle_seconds < 3600
        labels: {severity: critical}
        annotations:
          summary: >-
            Retention or DeleteRecords has removed records of {{ $labels.topic }} that group
            {{ $labels.consumergroup }} had not read. Run pelton-cli group describe.

      # This keeps the highest offset at which a new member may have started, because other clients raise it later.
      - record: pelton:uncommitted_since_offset
        expr: |
          pelton:uncommitted_since_offset
            and on (job, consumergroup, topic, partition) last_over_time(pelton_consumergroup_uncommitted[5m])
          or max by (job, consumergroup, topic, partition)
            (pelton_consumergroup_uncommitted and pelton_consumergroup_uncommitted offset 1m)
            * on (job, topic, partition) group_left () max by (job, topic, partition) (pelton_listed_end_offset)

      - alert: PeltonConsumerGroupNeverCommitted
        # Exclude the groups that never commit on purpose.
        expr: |
          count without (partition) (
            (pelton:uncommitted_since_offset
              and on (job, consumergroup, topic, partition) pelton_consumergroup_uncommitted)
              < on (job, topic, partition) group_left ()
              max by (job, topic, partition) (pelton_records_end_offset or kafka_topic_partition_current_offset)
          )
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "Records wait in {{ $labels.topic }}, and group {{ $labels.consumergroup }} has committed none."

      - alert: PeltonMetricsLeftOut
        expr: sum without (shard) (pelton_metrics_left_out - pelton_metrics_abandoned_left_out) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} omits {{ $value }} partitions or offsets, which can raise no lag alert."

      - alert: PeltonShareGroupStalled
        # A share coordinator reports no lag for a partition of which it has no replica, so the leader supplies the end.
        expr: |
          count without (partition) (
            (
              min_over_time(kafka_sharegroup_lag[10m]) > 0
              or (kafka_sharegroup_start_offset + kafka_sharegroup_delivery_complete_records
                  unless kafka_sharegroup_lag) < on (job, topic, partition) group_left ()
                 max by (job, topic, partition) (kafka_topic_partition_current_offset offset 10m)
            ) and changes(kafka_sharegroup_start_offset[10m]) == 0
            unless on (job, topic, partition)
              max by (job, topic, partition) (kafka_topic_partition_current_offset offset 10m)
              <= max by (job, topic, partition) (kafka_log_start_offset)
            unless kafka_sharegroup_start_offset
              >= on (job, topic, partition) group_left () max by (job, topic, partition) (pelton_records_end_offset)
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Share group {{ $labels.group }} lags in {{ $labels.topic }}, and its start offset does not move."

      - alert: PeltonTransactionOpenTooLong
        # The default of transaction.max.timeout.ms is 15 minutes.
        expr: max without (shard) (pelton_transaction_oldest_open_seconds) > 20 * 60
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} has blocked read_committed consumers for over 20 minutes."

      - alert: PeltonMemoryNearLimit
        expr: process_resident_memory_bytes / pelton_memory_limit_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90% of its memory limit."

      - alert: PeltonCpuSaturated
        # Time spent polling is spare capacity, so only the rest of the CPU time counts.
        expr: |
          rate(process_cpu_seconds_total[5m]) - 0.9 * pelton_cpu_limit_cores
          > sum without (shard) (rate(pelton_loop_busy_poll_seconds_total[5m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90% of its CPU limit."

      - alert: PeltonCoordinatorMemoryFilling
        expr: max without (shard) (pelton_coordinator_memory_fill_ratio) >= 0.75
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} has used {{ $value | humanizePercentage }} of the memory for new
            {{ if eq $labels.budget "transactions" }}transactional IDs{{ else }}groups{{ end }}.
            {{- with $labels.largest_prefix }} The largest prefix is {{ printf "%q" . }}.{{ end }}
            {{ if eq $labels.budget "transactions" -}}
            Reuse IDs (in Flink, with the transaction naming strategy POOLING), lower transactional.id.expiration.ms,
            or raise pelton.transactions.max.bytes.
            {{- else -}}
            Use fixed group IDs, delete unused groups, lower offsets.retention.minutes, or raise
            pelton.groups.max.bytes.
            {{- end }}

      - alert: PeltonCoordinatorMemoryFull
        expr: |
          sum without (shard) (increase(pelton_group_requests_turned_away_total[5m])) > 0
          or sum without (shard) (increase(pelton_transaction_requests_rejected_total[5m])) > 0
          or sum without (shard) (increase(pelton_share_state_requests_rejected_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejects group or transaction requests because of their memory limit."

      # Replayed producers can exceed the budget for about 10 minutes, and they refuse nobody.
      - alert: PeltonProducerMemoryFull
        expr: |
          sum without (shard) (increase(pelton_producer_batches_rejected_total[5m])) > 0
          or (pelton_producer_memory_bytes > pelton_producer_memory_limit_bytes
            and pelton_producer_memory_bytes offset 15m > pelton_producer_memory_limit_bytes)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no room for producers. Reuse them, or raise pelton.producers.max.bytes."

      - alert: PeltonConnectionsWaiting
        expr: pelton_listener_connections_waiting > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Listener {{ $labels.listener }} of {{ $labels.instance }} has reached a connection limit."

      - alert: PeltonLoginsFailing
        expr: rate(pelton_sasl_authentications_total{result="failure"}[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "SASL logins keep failing on {{ $labels.instance }}. The audit log names the users."

      - alert: PeltonClientsThrottled
        expr: rate(pelton_throttled_requests_total[5m]) > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "Clients of {{ $labels.instance }} have exceeded a quota for 30 minutes."

      - alert: PeltonCertificateExpiresSoon
        expr: pelton_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days."

      - alert: PeltonCertificateRejected
        expr: pelton_tls_reload_rejected > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.listener }} on {{ $labels.instance }} rejected new TLS files and keeps the old ones."

  - name: pelton-tiered-storage
    rules:
      - alert: PeltonRemoteDataMissing
        # A loss is counted only when something meets it, so the gauge keeps the alert until the loss is resolved.
        expr: |
          increase(pelton_remote_data_errors_total[15m]) > 0
          or pelton_remote_unresolved_losses > 0 and pelton_remote_data_errors_total > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found remote data missing or damaged. Its log names the partition."

      - alert: PeltonRemoteStoreMismatch
        expr: increase(pelton_remote_store_mismatches_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The object store of {{ $labels.instance }} lacks recorded segments. Check its mount and key prefix."

      - alert: PeltonRemoteErrors
        expr: increase(pelton_remote_errors_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Remote {{ $labels.activity }} keeps failing on {{ $labels.instance }}. Its log names the cause."

      - alert: PeltonRemoteMetadataNotLoaded
        expr: pelton_remote_loading_partitions > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use tiered storage until it has read __remote_log_metadata."

      # Exclude the topics that delay their uploads with remote.copy.lag.ms or remote.copy.lag.bytes.
      - alert: PeltonUploadLag
        expr: max by (instance, topic) (kafka_remote_copy_lag_segments) > 2
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Uploads of {{ $labels.topic }} lag on {{ $labels.instance }}, so its segments stay on the disk."

  # A loss can be brief, so this group does not wait for the default evaluation interval of 1 minute.
  - name: pelton-losses
    interval: 15s
    rules:
      # This replaces pelton_consumergroup_lost_offsets where the coordinator has no replica. A group may delete what it
      # has just committed, so the log start must precede the commit: 70 s cover a scrape interval of 1 minute and the
      # scrape's timeout. A single offset may be a transaction marker.
      - record: pelton:lost_offsets_without_replica
        expr: |
          sum without (partition) (
            -(kafka_consumergroup_current_offset >= 0 unless kafka_consumergroup_lag)
              + on (job, topic, partition) group_left () (
                max by (job, topic, partition) (kafka_log_start_offset offset 70s)
                  <= max by (job, topic, partition) (kafka_log_start_offset)
              ) > 1
            unless kafka_consumergroup_current_offset
              >= on (job, topic, partition) group_left () max by (job, topic, partition) (pelton_records_end_offset)
          )

  # These rules combine the brokers of a job, so give each cluster its own job, with a name that starts with "pelton".
  - name: pelton-cluster
    rules:
      - alert: PeltonPartitionsWithoutLeader
        expr: max by (job) (kafka_cluster_offline_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader. Start the brokers that hold their replicas."

      - alert: PeltonUnderMinIsr
        expr: kafka_under_min_isr_partitions > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} reject acks=all for lack of replicas."

      - alert: PeltonLeaderIsolated
        expr: pelton_isolated_partitions > 0 or increase(pelton_isolation_handovers_total[10m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Followers cannot fetch from {{ $labels.instance }}. Check the network between the brokers."

      - alert: PeltonControllerUnreachable
        expr: kafka_metadata_age_seconds > 30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} gets no metadata. Check the controllers and the network."

      - alert: PeltonControllerDown
        expr: max by (job, voter) (kafka_quorum_voter_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Controller {{ $labels.voter }} is down. Start or replace it."

      - alert: PeltonQuorumAtRisk
        expr: >-
          max by (job) (kafka_quorum_voters{state="up"})
          - (min by (job) (kafka_quorum_voters{state="down"}) > 0) <= 2
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The controllers lose their majority if one more fails. Start or replace those that are down."

      - alert: PeltonControllerLagging
        expr: min by (job, voter) (kafka_quorum_voter_lag_records * kafka_quorum_voter_up) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Controller {{ $labels.voter }} does not keep up with the metadata log. Check its disk and its log."

      - alert: PeltonBrokerNotRunning
        expr: kafka_broker_state{state="running"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is fenced or cannot join its cluster. Its log names the cause."

      - alert: PeltonBrokersFenced
        expr: max by (job) (kafka_cluster_brokers{state="fenced"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} brokers are down or fenced. Start them, or unregister those that are retired."

      - alert: PeltonUnderReplicated
        expr: kafka_under_replicated_partitions > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have a replica that is out of sync."

      - alert: PeltonReplicaLagging
        expr: kafka_replica_lag_seconds > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.replica }} stays more than 10 s behind {{ $labels.instance }}."

      - alert: PeltonReplicationFailing
        expr: kafka_follower_failed_partitions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot replicate {{ $value }} partitions. Its log names the cause."

      - alert: PeltonSegmentsMissing
        expr: pelton_impaired_replicas{cause="missing_segments"} > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} lack segments that no leader has supplied."

      - alert: PeltonCommittedRecordsTruncated
        expr: increase(pelton_committed_truncations_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} had to cut committed records. Its log names the files that keep them."

      - alert: PeltonMetadataCopyOutdated
        expr: pelton_metadata_copy_lag_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot update its copy of the metadata. Check its disks and its log."

      - alert: PeltonUnsafeControllers
        expr: pelton_unsafe_controllers > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has controllers that forget eligible leader replicas. Upgrade them."

      - alert: PeltonMetadataErrors
        # A skipped record stays missing until a restart, which resets the counter.
        expr: kafka_metadata_errors_total > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not apply metadata records. Its log names them."

      - alert: PeltonConsumerGroupStalledOnOtherBroker
        # A coordinator reports no lag for a partition of which it has no replica, so the leader supplies the end.
        expr: |
          count without (partition, group) (
            (
              kafka_consumergroup_current_offset and changes(kafka_consumergroup_current_offset[10m]) == 0
              unless kafka_consumergroup_lag
            ) < on (job, topic, partition) group_left ()
            max by (job, topic, partition) (kafka_topic_partition_current_offset offset 10m)
            unless on (job, topic, partition)
              max by (job, topic, partition) (kafka_topic_partition_current_offset offset 10m)
              <= max by (job, topic, partition) (kafka_log_start_offset)
            unless kafka_consumergroup_current_offset
              >= on (job, topic, partition) group_left () max by (job, topic, partition) (pelton_records_end_offset)
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.consumergroup }} lags in {{ $labels.topic }} and commits no progress."
