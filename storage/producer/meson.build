sources = files(
  'open_transactions.cc',
  'packed_producers.cc',
  'producer_budget.cc',
  'producer_entry.cc',
  'producer_map.cc',
  'producer_snapshot.cc',
  'producer_state.cc',
  'producer_table.cc',
)
