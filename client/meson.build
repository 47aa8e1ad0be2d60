client_uses = declare_dependency(
  include_directories : include_directories('include'),
  dependencies : [reactor_dep, messages_dep, batch_dep, sasl_dep],
)
# Nothing can replace the library's internal functions at run time, so the compiler may inline them.
inlining = '-fno-semantic-interposition'
json_dep = dependency('nlohmann_json')
client_libs = {}
foreach folder : ['config', 'runtime', 'net', 'call', 'producer', 'group', 'consumer', 'share', 'admin']
  subdir(folder)
  unit = folder_units ? custom_target(input : sources, output : 'client_' + folder + '.cc', kwargs : unit_of) : sources
  part = static_library(
    'client_' + folder,
    unit,
    cpp_args : inlining,
    dependencies : [client_uses, json_dep],
    override_options : folder in ['admin', 'config', 'group'] ? cold : [],
  )
  client_libs += {folder : part}
endforeach

# These give the project's own programs the library's internals too.
client_net_dep = declare_dependency(
  link_with : [client_libs['net'], client_libs['runtime'], client_libs['config']],
  dependencies : client_uses,
)
producer_dep = declare_dependency(link_with : client_libs['producer'], dependencies : client_net_dep)
consumer_dep = declare_dependency(
  link_with : [client_libs['share'], client_libs['consumer'], client_libs['group'], client_libs['admin'], client_libs['call']],
  dependencies : client_net_dep,
)
client_dep = declare_dependency(dependencies : [producer_dep, consumer_dep])

# The installed library exports only the public API.
whole = []
foreach _, part : client_libs
  whole += part
endforeach
client_library = shared_library(
  'pelton',
  link_whole : whole,
  dependencies : declare_dependency(
    link_with : [base_lib, reactor_libs, wire_lib, messages_lib, compression_lib, records_lib, sasl_lib],
    dependencies : threads_dep,
  ),
  # A name lookup may outlive its client, so the library's code must never be unloaded.
  link_args : ['-Wl,--version-script=' + meson.current_source_dir() / 'exports.map', '-Wl,-z,nodelete'],
  link_depends : 'exports.map',
  version : meson.project_version(),
  install : true,
)
pelton_dep = declare_dependency(link_with : client_library, include_directories : 'include', dependencies : threads_dep)
meson.override_dependency('pelton', pelton_dep)

install_subdir('include/pelton', install_dir : get_option('includedir'))
import('pkgconfig').generate(
  name : 'pelton',
  description : 'Producer, consumer and admin client for the Apache Kafka protocol',
  libraries : ['-L${libdir}', '-lpelton', '-pthread'],
)

# The CMake files find the headers relative to themselves, so an installation can be moved.
include_from_lib = get_option('includedir')
foreach _ : get_option('libdir').split('/')
  include_from_lib = '..' / include_from_lib
endforeach
foreach name : ['pelton-config.cmake', 'pelton-config-version.cmake']
  configure_file(
    input : name + '.in',
    output : name,
    format : 'cmake@',
    configuration : {'version' : meson.project_version(), 'include_from_lib' : include_from_lib},
    install_dir : get_option('libdir') / 'cmake/pelton',
  )
endforeach
