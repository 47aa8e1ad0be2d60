cli_connection_sources = files(
  'address_prefix.cc',
  'client_properties.cc',
  'clients.cc',
  'first_contact.cc',
  'java_login.cc',
  'profiles.cc',
)
