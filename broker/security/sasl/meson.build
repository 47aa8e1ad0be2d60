sources = files(
  'jaas_file.cc',
  'mechanism_settings.cc',
  'plain.cc',
  'sasl_setup.cc',
  'sasl_shard.cc',
  'scram.cc',
  'token_login.cc',
)
