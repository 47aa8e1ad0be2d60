sources = files(
  'journal_replay.cc',
  'journal_restore.cc',
  'journal_ring.cc',
)
