sources = files(
  'journal_groups.cc',
  'journal_lane.cc',
  'journal_replay.cc',
  'journal_restore.cc',
  'journal_ring.cc',
  'shared_journal.cc',
)
