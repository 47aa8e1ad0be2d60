sources = files(
  'admin.cc',
  'admin_groups.cc',
)
