fmt_dep = dependency('fmt')
subdir('base')
unit = folder_units ? custom_target(input : sources, output : 'base.cc', kwargs : unit_of) : sources
base_lib = static_library(
  'base',
  unit,
  include_directories : root_include,
  dependencies : [dependency('spdlog'), fmt_dep],
)
base_dep = declare_dependency(link_with : base_lib, include_directories : root_include, dependencies : fmt_dep)

threads_dep = dependency('threads')
reactor_uses = [base_dep, dependency('liburing'), dependency('openssl', version : '>=3.0'), threads_dep]
reactor_libs = []
foreach folder : ['core', 'linux', 'uring', 'epoll', 'workers', 'net', 'tls']
  subdir(folder)
  unit = folder_units ? custom_target(input : sources, output : 'reactor_' + folder + '.cc', kwargs : unit_of) : sources
  reactor_libs += static_library('reactor_' + folder, unit, dependencies : reactor_uses)
endforeach
reactor_dep = declare_dependency(link_with : reactor_libs, dependencies : reactor_uses)
