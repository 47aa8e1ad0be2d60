# The folders of each list are compiled as one unit, which should take less than a minute. The include order of the
# folders is defined in tools/check_includes.
broker_units = {
  'broker' : [
    ['core/common', 'core/acl', 'core/metadata'],
    ['core/shard', 'core/request', 'security/auth', 'security/quota', 'security/sasl', 'network/peer'],
    ['network/net'],
    ['replica/partition', 'replica/isr', 'replica/remote_cache'],
    ['replica/follower', 'replica/directories', 'replica/maintenance', 'replica/rules'],
    ['data/produce', 'data/subscription', 'data/fetch'],
    ['data/share', 'data/dead_letter', 'data/partition_client'],
    ['coordinator/runtime', 'coordinator/transaction', 'coordinator/assignor'],
    ['coordinator/group_type', 'coordinator/classic', 'coordinator/group'],
    ['coordinator/consumer', 'coordinator/modern'],
    ['coordinator/share_state', 'api/share_state'],
    ['api/services', 'api/data', 'api/dispatch'],
    ['api/group', 'api/transaction', 'api/share'],
    ['server/main'],  # It is loaded early, and the linker keeps the first copy of a template.
  ],
  'broker_cold' : [
    ['core/config'],
    ['security/tls', 'security/oauth', 'security/kerberos'],
    ['replica/remote', 'replica/verifier', 'replica/tiering', 'data/remote_metadata', 'server/tiered'],
    ['replica/recovery', 'control/publication', 'control/forward', 'control/controller'],
    ['control/local', 'control/remote'],
    ['network/listener', 'control/failover', 'control/cluster'],
    ['coordinator/share_group', 'api/share_group'],
    ['coordinator/streams', 'api/streams'],
    ['api/problems', 'api/admin'],
    ['monitoring/http'],  # pelton-cli links this unit without the rest of the broker.
    ['monitoring/metrics', 'monitoring/status'],
    ['server/startup', 'server/backup', 'server/service'],
  ],
}
broker_sources = {}
foreach kind, units : broker_units
  name = cold.length() > 0 ? kind : 'broker'
  compiled = broker_sources.get(name, [])
  foreach folders : units
    members = []
    foreach folder : folders
      subdir(folder)
      members += sources
    endforeach
    output = folders[0].underscorify() + '.cc'
    compiled += folder_units ? custom_target(input : members, output : output, kwargs : unit_of) : members
  endforeach
  broker_sources += {name : compiled}
endforeach
# libcurl is loaded with dlopen and xxHash is inlined, so only their headers are dependencies.
broker_uses = [storage_dep, client_net_dep, dependency('re2'), dependency('nlohmann_json')]
foreach library : [dependency('libcurl', version : '>=7.87'), dependency('libxxhash')]
  broker_uses += library.partial_dependency(compile_args : true, includes : true)
endforeach
# The units of a library share a precompiled header.
broker_lib = []
foreach name, compiled : broker_sources
  broker_lib += static_library(
    name,
    compiled,
    dependencies : broker_uses,
    cpp_args : pch_args,
    cpp_pch : 'server/main/precompiled.h',
    override_options : name == 'broker' ? [] : cold,
  )
endforeach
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

# This library replaces functions of glibc, which the sanitizers replace too.
subdir('server/crash')
crash_dep = []
if not sanitized
  crash_lib = static_library(
    'crash',
    folder_units ? custom_target(input : sources, output : 'server_crash.cc', kwargs : unit_of) : sources,
    dependencies : [base_dep, threads_dep],
    override_options : cold,
  )
  crash_dep = [declare_dependency(link_with : crash_lib, dependencies : [base_dep, threads_dep])]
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
  dependencies : base_dep,
)

broker_program = executable(
  'pelton',
  'server/main/main.cc',
  cpp_args : sanitized ? ['-DPELTON_SANITIZED'] : [],
  link_args : broker_link_args,
  # The linker keeps the first copy of a template, so the unoptimized library comes last.
  dependencies : [
    broker_allocator,
    broker_dep,
    crash_dep,
    declare_dependency(link_with : [command_line_lib, version_lib]),
  ],
  install : true,
)
