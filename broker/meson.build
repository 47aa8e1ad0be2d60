broker_folders = {
  'core' : ['common', 'config', 'acl', 'metadata', 'shard', 'request'],
  'security' : ['tls', 'auth', 'sasl', 'oauth', 'quota'],
  'network' : ['peer', 'net', 'listener'],
  'replica' : ['partition', 'isr', 'follower', 'directories', 'maintenance'],
  'control' : ['publication', 'forward', 'controller', 'local', 'cluster', 'remote'],
  'data' : ['produce', 'fetch'],
  'coordinator' : ['runtime', 'transaction', 'assignor', 'group_type', 'classic', 'consumer', 'group'],
  'api' : ['services', 'data', 'group', 'transaction', 'admin', 'dispatch'],
  'monitoring' : ['metrics', 'status'],
  'server' : ['startup', 'service', 'main'],
}
broker_sources = []
foreach area, folders : broker_folders
  foreach folder : folders
    subdir(area / folder)
    name = area + '_' + folder + '.cc'
    broker_sources += folder_units ? custom_target(input : sources, output : name, kwargs : unit_of) : sources
  endforeach
endforeach
# libcurl is loaded with dlopen, so only its headers are a dependency.
curl_headers = dependency('libcurl', version : '>=7.87').partial_dependency(compile_args : true, includes : true)
# The folders form one library, so that they share a precompiled header.
broker_lib = static_library(
  'broker',
  broker_sources,
  dependencies : [storage_dep, client_net_dep, dependency('re2'), dependency('nlohmann_json'), curl_headers],
  # ccache has to see the headers inside the precompiled one, or it returns stale objects after one of them changes.
  cpp_args : compiler.get_supported_arguments('-fpch-deps'),
  cpp_pch : folder_units ? 'server/main/precompiled.h' : [],
)
broker_dep = declare_dependency(link_with : broker_lib, dependencies : [storage_dep, client_net_dep])

# mimalloc takes the place of malloc by being linked first; sanitizers bring their own.
broker_link_args = []
if not sanitized
  mimalloc = compiler.find_library('mimalloc')
  broker_allocator = [mimalloc]
  broker_link_args += ['-Wl,--no-as-needed']
else
  broker_allocator = []
endif

# Read once, at the start: optimising it would take longer than any other file does.
command_line_lib = static_library(
  'command_line',
  'server/service/command_line.cc',
  include_directories : root_include,
  override_options : ['optimization=0'],
  dependencies : [base_dep, dependency('CLI11')],
)

# Only the two programs link this library, so a new commit relinks nothing else. Without --git-dir, sources that are
# unpacked inside another repository would report that repository's commit.
describe_commit = ['git', '--git-dir=' + meson.project_source_root() / '.git', '-C', meson.project_source_root(),
  'describe', '--always', '--dirty', '--abbrev=8', '--exclude=*']
version_lib = static_library(
  'version',
  vcs_tag(
    command : import('fs').exists(meson.project_source_root() / '.git') ? describe_commit : ['false'],
    fallback : 'unknown',
    input : 'server/service/version.cc.in',
    output : 'version.cc',
  ),
  cpp_args : '-DPELTON_VERSION="@0@"'.format(meson.project_version()),
  include_directories : root_include,
)

broker_program = executable(
  'pelton',
  'server/main/main.cc',
  cpp_args : '-DPELTON_VERSION="@0@"'.format(meson.project_version()),
  link_args : broker_link_args,
  link_with : [command_line_lib, version_lib],
  dependencies : broker_allocator + [broker_dep],
  install : true,
)
