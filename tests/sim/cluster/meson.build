sources = files(
  'cluster.cc',
  'cluster_image.cc',
  'controller_quorum.cc',
  'damage.cc',
  'directed_cases.cc',
  'disk_cases.cc',
  'failover_cases.cc',
  'fault_schedule.cc',
  'handover_cases.cc',
  'healing_cases.cc',
  'main.cc',
  'metadata_cases.cc',
  'model_controller.cc',
  'partition_rules.cc',
  'quorum_log.cc',
  'recovery_cases.cc',
  'refill_cases.cc',
  'replica_checks.cc',
  'report.cc',
  'requests.cc',
  'script.cc',
  'tiered_cases.cc',
  'workload.cc',
)
cluster_sim_test = executable(
  'cluster_sim_test',
  folder_units ? custom_target(input : sources, output : 'sim_cluster.cc', kwargs : unit_of) : sources,
  dependencies : broker_allocator + [sim_dep],
  link_args : broker_link_args,
  # The scheduler and the checks run in the inner loop, so they are worth some optimization.
  override_options : get_option('optimization') == '2' ? ['optimization=1'] : [],
)

test('cluster simulation', cluster_sim_test, args : sanitized ? ['--seeds', '1-6'] : [], suite : 'sim', timeout : 600)
test('cluster simulation replays', cluster_sim_test, args : '--check-replay', suite : slow_suite, timeout : 300)
test('cluster finds planted faults', cluster_sim_test, args : '--check-checker', suite : slow_suite, timeout : 300)
foreach name : [
  'isolated_leader',
  'lost_alter_partition_response',
  'wiped_while_admission_is_pending',
  'alternating_leaders',
  'unclean_election',
  'last_replica_loses_page_cache',
  'power_loss_while_a_new_log_moves',
  'idempotent_retries',
  'metadata_rollback',
  'topic_recreated_while_away',
  'follower_behind_log_start',
  'follower_of_compacted_log',
  'coordinator_failover',
  'late_markers_and_batches',
  'silent_connections',
  'throttled_reassignment',
  'unmounted_disk',
  'restored_backup',
  'old_copy_is_adopted',
  'remounted_copy_leads',
  'failed_copy_vouches_for_no_other',
  'killed_while_waiting_for_controller',
  'full_disk_hands_over',
  'all_disks_are_full',
  'hung_disk_hands_over',
  'failed_write',
  'failed_sync',
  'missing_segment',
  'empty_replica_does_not_copy_a_gap',
  'copied_gap_is_repaired',
  'accepted_gap_is_not_copied',
  'refill_misses_its_time_in_the_isr',
  'refill_distrusts_a_stale_high_watermark',
  'restart_ends_eligibility_of_a_refill',
  'different_segments_missing',
  'segment_missing_everywhere',
  'retention_is_no_damage',
  'missed_tombstone',
  'slow_copy_misses_no_tombstone',
  'overdue_replica_keeps_what_its_leader_lost',
  'needless_refills',
  'killed_broker_is_reported',
  'no_report_without_evidence',
  'wrong_report',
  'late_report_of_old_epoch',
  'late_report_of_last_replica',
  'mutual_reports',
  'no_report_with_unclean_elections',
  'no_report_with_unclean_controller',
  'no_report_with_hidden_setting',
  'report_waits_for_new_controller',
  'brief_fencing_is_noticed',
  'controllers_are_watched',
  'no_report_of_last_replica',
  'no_report_of_several_peers',
  'no_report_with_old_evidence',
  'no_report_while_fenced',
  'no_report_after_listener_change',
  'store_outage',
  'power_loss_in_rebuild',
  'oldest_local_segment_missing',
  'tiered_unclean_election',
  'empty_leader_continues_after_remote',
  'empty_leader_outlasts_the_store',
  'stale_leader_continues_after_remote',
  'accepted_loss_keeps_remote_records',
  'sole_replica_loses_remote_epochs',
  'leader_loses_remote_epochs',
  'idle_log_uploads_after_crash',
  'deposed_leader_raises_no_alert',
  'disabled_with_shorter_follower',
  'rebuild_misses_an_object',
  'unclean_leader_ends_inside_copy',
  'stale_replica_raises_no_alert',
  'late_fetch_admits_no_empty_replica',
  'unreachable_leader_hands_over',
  'unreachable_leader_is_elected_again',
  'unreachable_leader_keeps_its_records',
  'unreachable_successor_keeps_leading',
  'handover_acknowledges_no_lost_record',
  'no_handover_to_dead_followers',
  'no_handover_while_a_follower_fetches',
  'replicas_heal_each_other',
  'silent_replica_is_given_up',
  'refill_meets_damaged_leader',
  'stuck_consumer_continues',
  'damaged_log_loads',
  'crash_during_repair',
  'truncation_keeps_damaged_batches',
  'damage_without_a_copy',
  'compacted_copies_differ',
  'restored_marker_is_replayed',
  'coordinator_waits_for_repair',
  'metadata_copy_stays_current',
  'snapshot_leader_copies',
  'follower_is_ahead_after_power_loss',
  'diverged_snapshot_withdraws',
  'leader_that_cannot_copy_withdraws',
  'uncommitted_epoch_is_not_ahead',
  'empty_replica_leads_when_all_are_lost',
  'lost_replica_continues_after_remote',
  'emptied_replica_is_never_a_candidate',
  'refill_waits_for_the_minimum_isr',
  'old_copy_goes_only_when_others_suffice',
  'idle_replica_is_not_overdue',
  'unreadable_end_is_refilled',
  'power_loss_just_after_an_election',
  'only_batch_of_an_epoch_is_corrected',
  'raised_base_offset_spares_later_readers',
  'replay_keeps_the_epochs_of_a_gap',
  'truncation_meets_a_bad_sector',
]
  seeds = sanitized ? ['--seeds', '1'] : []
  test('cluster ' + name, cluster_sim_test, args : ['--case', name] + seeds, suite : slow_suite, timeout : 300)
endforeach

foreach name, program : {'tiered simulation' : sim_test, 'tiered cluster simulation' : cluster_sim_test}
  test(name, program, args : ['--tiered', '--seeds', sanitized ? '1' : '1-8'], suite : 'sim', timeout : 600)
  seeds = sanitized ? '2-8' : '1-50'
  test('more seeds of the ' + name, program, args : ['--tiered', '--seeds', seeds], suite : 'more_seeds', timeout : 1200)
  foreach check : sanitized ? [] : ['--check-replay', '--check-checker']
    test(name + ' ' + check, program, args : ['--tiered', check], suite : 'more_seeds', timeout : 300)
  endforeach
endforeach

# Seed 91 has an idle follower whose last copy ends in unsynced records. The others saturate a throttle.
foreach seed : sanitized ? [] : ['91', '162', '183']
  test('tiered cluster seed ' + seed, cluster_sim_test, args : ['--tiered', '--seed', seed], suite : 'more_seeds')
endforeach

if sanitized
  test('more cluster seeds', cluster_sim_test, args : ['--seeds', '7-50'], suite : 'more_seeds', timeout : 1200)
else
  test(
    'cluster reassignment_of_10000_partitions',
    cluster_sim_test,
    args : ['--case', 'reassignment_of_10000_partitions', '--seeds', '1'],
    suite : 'more_seeds',
    timeout : 1200,
  )
endif
