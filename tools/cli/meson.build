sources = files(
  'client_properties.cc',
  'clients.cc',
  'command.cc',
  'confirm.cc',
  'consume.cc',
  'consume_share.cc',
  'deliveries.cc',
  'format.cc',
  'json_record.cc',
  'main.cc',
  'password.cc',
  'perf.cc',
  'perf_clock.cc',
  'perf_report.cc',
  'produce.cc',
  'record_printer.cc',
  'results.cc',
  'terminal.cc',
  'times.cc',
)
# These commands move no records, so they are built with the cold options.
admin_sources = files(
  'acl.cc',
  'acl_options.cc',
  'completion.cc',
  'config.cc',
  'feature.cc',
  'first_contact.cc',
  'group.cc',
  'group_reset.cc',
  'help.cc',
  'last_records.cc',
  'profiles.cc',
  'quota.cc',
  'topic.cc',
  'topic_records.cc',
  'topic_selection.cc',
  'transaction.cc',
  'transaction_hanging.cc',
  'user.cc',
)
# The log commands work on a broker's files. They form a unit of their own, because only they need the broker's code.
log_sources = files(
  'log_adopt.cc',
  'log_backup.cc',
  'log_catalog.cc',
  'log_commands.cc',
  'log_directory.cc',
  'log_dump.cc',
  'log_epochs.cc',
  'log_identity.cc',
  'log_indexes.cc',
  'log_journal.cc',
  'log_partition.cc',
  'log_plan.cc',
  'log_repair.cc',
  'log_scan.cc',
  'log_segment_bytes.cc',
  'log_transactions.cc',
)
# `log restore` needs the broker's code too, and waits for the network.
restore_sources = files(
  'restore_bucket.cc',
  'restore_command.cc',
  'restore_files.cc',
  'restore_plan.cc',
  'restore_report.cc',
)
# The commands that operate a cluster form another unit.
cluster_sources = files(
  'broker_checks.cc',
  'broker_log_dirs.cc',
  'cluster_format.cc',
  'cluster_reader.cc',
  'cluster_status.cc',
  'move_commands.cc',
  'move_plan.cc',
  'move_runner.cc',
  'move_throttle.cc',
  'partition_elect.cc',
)
# Their rules perform no I/O, and the unit tests link them without the rest of the tool.
rules_sources = files('cluster_state.cc', 'replica_planner.cc')
