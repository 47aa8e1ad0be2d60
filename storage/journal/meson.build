sources = files(
  'begun_log.cc',
  'journal_groups.cc',
  'journal_lane.cc',
  'journal_replay.cc',
  'journal_restore.cc',
  'journal_ring.cc',
  'journal_space.cc',
  'round_depth.cc',
  'shared_journal.cc',
)
