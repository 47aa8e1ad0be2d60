storage_uses = [reactor_dep, batch_dep, messages_dep]
storage_libs = []
foreach folder : ['file', 'format', 'segment', 'producer', 'compaction', 'journal', 'log', 'dir']
  # A folder's sources are one compilation unit. A large folder lists further ones in `units`.
  units = {}
  subdir(folder)
  compiled = []
  foreach name, members : units + {folder : sources}
    output = 'storage_' + name + '.cc'
    compiled += folder_units ? custom_target(input : members, output : output, kwargs : unit_of) : members
  endforeach
  storage_libs += static_library('storage_' + folder, compiled, dependencies : storage_uses)
endforeach
storage_dep = declare_dependency(link_with : storage_libs, dependencies : storage_uses)
