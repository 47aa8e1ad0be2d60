sources = files(
  'controller_contact.cc',
  'name_watch.cc',
  'peer.cc',
  'peer_link.cc',
  'peer_security.cc',
  'peer_settings.cc',
  'peer_shard.cc',
)
