sources = files(
  'producer_snapshot.cc',
  'producer_state.cc',
)
