client_uses = declare_dependency(
  include_directories : include_directories('include'),
  dependencies : [reactor_dep, messages_dep, batch_dep],
)
client_libs = {}
foreach folder : ['config', 'runtime', 'net', 'producer', 'consumer', 'admin']
  subdir(folder)
  unit = folder_units ? custom_target(input : sources, output : 'client_' + folder + '.cc', kwargs : unit_of) : sources
  client_libs += {folder : static_library('client_' + folder, unit, dependencies : client_uses)}
endforeach

# These give the project's own programs the library's internals too.
client_net_dep = declare_dependency(
  link_with : [client_libs['net'], client_libs['runtime'], client_libs['config']],
  dependencies : client_uses,
)
producer_dep = declare_dependency(link_with : client_libs['producer'], dependencies : client_net_dep)
consumer_dep = declare_dependency(link_with : [client_libs['consumer'], client_libs['admin']], dependencies : client_net_dep)
client_dep = declare_dependency(dependencies : [producer_dep, consumer_dep])
