storage_uses = [reactor_dep, batch_dep, messages_dep]
# The folders of each list are one compilation unit.
units = {}
foreach folders : [
  ['file', 'format'],
  ['segment', 'producer'],
  ['compaction', 'journal'],
  ['log/core', 'log/read', 'log/write', 'log/assembly'],
  ['log/files', 'log/replay', 'log/recovery', 'log/truncation', 'log/tiering'],
  ['log/cleanup', 'log/repair'],
  ['dir'],
]
  members = []
  foreach folder : folders
    subdir(folder)
    members += sources
  endforeach
  units += {folders[0].underscorify() : members}
endforeach
compiled = []
foreach name, members : units
  compiled += folder_units ? custom_target(input : members, output : name + '_unit.cc', kwargs : unit_of) : members
endforeach
storage_lib = static_library(
  'storage',
  compiled,
  cpp_args : pch_args,
  cpp_pch : 'dir/precompiled.h',
  dependencies : storage_uses,
)

# Tiered storage waits for the network, so it is cold code. A folder adds the libraries that it needs to `remote_uses`.
remote_uses = []
compiled = []
foreach folder : ['object', 'remote']
  subdir(folder)
  compiled += folder_units ? custom_target(input : sources, output : folder + '_unit.cc', kwargs : unit_of) : sources
endforeach
storage_cold_lib = static_library(
  'storage_cold',
  compiled,
  dependencies : storage_uses + remote_uses,
  override_options : cold,
)
storage_dep = declare_dependency(link_with : [storage_lib, storage_cold_lib], dependencies : storage_uses)
