storage_uses = [reactor_dep, batch_dep, messages_dep]
storage_libs = []
foreach folder : ['file', 'format', 'segment', 'producer', 'compaction', 'log', 'dir']
  subdir(folder)
  storage_libs += static_library('storage_' + folder, sources, dependencies : storage_uses)
endforeach
storage_dep = declare_dependency(link_with : storage_libs, dependencies : storage_uses)
