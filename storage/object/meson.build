sources = files(
  'credential_files.cc',
  'credentials.cc',
  'directory_driver.cc',
  'http_connection.cc',
  'open_store.cc',
  's3_client.cc',
  's3_driver.cc',
  's3_responses.cc',
  's3_signer.cc',
  's3_uploader.cc',
  'store_operation.cc',
  'store_settings.cc',
  'store_threads.cc',
)
# A broker without tiered storage loads no library for it: pugixml is linked statically, and libcurl with dlopen.
remote_uses += [
  dependency('pugixml', static : true),
  dependency('nlohmann_json'),
]
