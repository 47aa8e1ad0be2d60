sources = files(
  'brokers.cc',
  'connections.cc',
  'copy_check.cc',
  'disks.cc',
  'group_details.cc',
  'group_reading.cc',
  'groups.cc',
  'host_guard.cc',
  'http_listener.cc',
  'json.cc',
  'name_key.cc',
  'overview.cc',
  'parameters.cc',
  'partitions.cc',
  'query_run.cc',
  'restart_checks.cc',
  'restart_probes.cc',
  'settings.cc',
  'status_page.cc',
  'topics.cc',
  'totals.cc',
)

embed_assets = [find_program('python3'), files('embed.py')]
# The page is compiled apart from the folder's unit, so that a change to it rebuilds little.
compiled += custom_target(
  input : files(
    'page/api.js',
    'page/chart.js',
    'page/dom.js',
    'page/format.js',
    'page/icon.svg',
    'page/index.html',
    'page/main.js',
    'page/overview.js',
    'page/style.css',
    'page/table.js',
    'page/views.js',
  ),
  output : 'status_assets.cc',
  command : embed_assets + ['pelton::broker::status', '@INPUT@'],
  capture : true,
)
