storage_uses = [reactor_dep, batch_dep, messages_dep]
storage_libs = []
foreach folder : ['file', 'format', 'segment', 'producer', 'compaction', 'journal', 'log', 'dir']
  subdir(folder)
  unit = folder_units ? custom_target(input : sources, output : 'storage_' + folder + '.cc', kwargs : unit_of) : sources
  storage_libs += static_library('storage_' + folder, unit, dependencies : storage_uses)
endforeach
storage_dep = declare_dependency(link_with : storage_libs, dependencies : storage_uses)
