fmt_dep = dependency('fmt')
subdir('base')
unit = folder_units ? custom_target(input : sources, output : 'base.cc', kwargs : unit_of) : sources
# No other compile command holds the version.
version_number_lib = static_library(
  'version_number',
  'base/version.cc',
  cpp_args : '-DPELTON_VERSION="@0@"'.format(meson.project_version()),
  include_directories : root_include,
)
base_lib = static_library(
  'base',
  unit,
  link_whole : version_number_lib,
  include_directories : root_include,
  dependencies : [dependency('spdlog'), fmt_dep],
)
base_dep = declare_dependency(link_with : base_lib, include_directories : root_include, dependencies : fmt_dep)

threads_dep = dependency('threads')
reactor_uses = [base_dep, dependency('liburing'), dependency('openssl', version : '>=3.0'), threads_dep]
# libcurl is loaded with dlopen, so only its headers are a dependency.
curl_headers = dependency('libcurl', version : '>=7.87').partial_dependency(compile_args : true, includes : true)
reactor_libs = []
foreach folders : [['core', 'linux'], ['uring', 'epoll'], ['workers'], ['net', 'tls'], ['http']]
  members = []
  foreach folder : folders
    subdir(folder)
    members += sources
  endforeach
  name = 'reactor_' + folders[0]
  unit = folder_units ? custom_target(input : members, output : name + '.cc', kwargs : unit_of) : members
  reactor_libs += static_library(name, unit, dependencies : reactor_uses + ('http' in folders ? [curl_headers] : []))
endforeach
reactor_dep = declare_dependency(link_with : reactor_libs, dependencies : reactor_uses)
