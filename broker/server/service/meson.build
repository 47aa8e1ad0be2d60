sources = files(
  'check_config.cc',
  'check_disk.cc',
  'check_machine.cc',
  'check_store.cc',
  'directory_owners.cc',
  'disk_trial.cc',
  'host_advice.cc',
  'io_backend.cc',
  'own_addresses.cc',
  'start_signals.cc',
  'supervision.cc',
  'systemd_notify.cc',
)
