sources = files(
  'share_group_state.cc',
)
