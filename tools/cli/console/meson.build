cli_console_sources = files(
  'changes.cc',
  'client_pool.cc',
  'command.cc',
  'listings.cc',
  'record_scan.cc',
  'records.cc',
  'server.cc',
  'survey.cc',
)
console_assets = custom_target(
  input : files(
    'page/bytes.js',
    'page/console.css',
    'page/forms.js',
    'page/index.html',
    'page/load.js',
    'page/main.js',
    'page/records.js',
    'page/request.js',
    'page/tables.js',
    'page/views.js',
  ),
  output : 'console_assets.cc',
  command : embed_assets + ['pelton::cli::console', '@INPUT@'],
  capture : true,
)
