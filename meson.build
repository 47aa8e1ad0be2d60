project(
  'pelton',
  'cpp',
  version : '0.1.0',
  license : 'Apache-2.0',
  meson_version : '>=1.0.0',
  default_options : ['cpp_std=none', 'warning_level=2', 'werror=true', 'b_ndebug=false'],
)

compiler = meson.get_compiler('cpp')
add_project_arguments(
  compiler.get_supported_arguments(
    '-Wshadow',
    '-Wnon-virtual-dtor',
    '-Wimplicit-fallthrough',
    '-Wno-missing-field-initializers',
    '-fno-omit-frame-pointer',
  ),
  language : 'cpp',
)
if compiler.get_id() == 'gcc' and get_option('optimization') in ['2', '3']
  # g++ 12 sees overflows in fmt 9 and in its own strings and vectors that are none, once it inlines.
  add_project_arguments(
    '-Wno-stringop-overflow',
    '-Wno-stringop-overread',
    '-Wno-array-bounds',
    '-Wno-restrict',
    language : 'cpp',
  )
endif
add_project_arguments('-std=c++23', '-D_GNU_SOURCE', language : 'cpp')

root_include = include_directories('.')
sanitized = get_option('b_sanitize') != 'none'
# For targets of many files; its path is told from their folders.
precompiled = 'tests/support/precompiled/common.h'

subdir('reactor')
subdir('proto')
subdir('storage')
subdir('broker')
subdir('tests')
subdir('bench')
