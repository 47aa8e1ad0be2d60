# The end-to-end cases run these programs.
driver_sources = files('callbacks.cc', 'driver_main.cc', 'sending.cc', 'stress.cc', 'transactions.cc')
executable(
  'producer_driver',
  folder_units ? custom_target(input : driver_sources, output : 'producer_driver.cc', kwargs : unit_of) : driver_sources,
  dependencies : producer_dep,
  override_options : unoptimized,
)
executable('job_client', 'job_client.cc', dependencies : client_dep, override_options : unoptimized)
