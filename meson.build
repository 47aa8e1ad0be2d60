project(
  'pelton',
  'cpp',
  version : '0.8.0',
  license : 'Apache-2.0',
  meson_version : '>=1.0.0',
  default_options : [
    'optimization=2',
    'debug=false',
    'cpp_std=none',
    'warning_level=2',
    'b_ndebug=false',
    'pkgconfig.relocatable=true',
  ],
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
  # Position-independent code would otherwise keep g++ from inlining any function that has external linkage.
  add_project_arguments('-fno-semantic-interposition', language : 'cpp')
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

if compiler.get_id() == 'gcc'
  # g++ collects its garbage less often with a larger heap. The unit is KiB.
  add_project_arguments('--param=ggc-min-heapsize=524288', language : 'cpp')
else
  add_project_arguments(compiler.get_supported_arguments('-fpch-instantiate-templates'), language : 'cpp')
  # Clang 19 reports a deprecated call inside the stable_sort of libstdc++ 12. The g++ builds keep this warning.
  add_project_arguments('-Wno-deprecated-declarations', language : 'cpp')
endif
# Code that neither produces nor fetches records nor serves a group is built with these options, which compile faster.
cold = get_option('optimization') in ['2', '3'] ? ['optimization=1'] : []

root_include = include_directories('.')
sanitized = get_option('b_sanitize') != 'none'

# Reading headers and instantiating their templates takes longer than compiling our own code, so the sources of one or
# more folders are compiled as one unit. These are the arguments of a custom_target that writes such a unit.
folder_units = get_option('folder_units')
unit_of = {'command' : [find_program('tools/unity_source'), '@INPUT@'], 'capture' : true}
# ccache has to see the headers inside a precompiled one, or it returns stale objects after one of them changes.
pch_args = compiler.get_supported_arguments('-fpch-deps')
if meson.is_subproject()
  # A unit names its sources relative to the top build directory. A user's newer compiler may have new warnings.
  add_project_arguments('-iquote', '.', '-Wno-error', language : 'cpp')
endif

subdir('reactor')
subdir('proto')
subdir('client')
# A project that uses Pelton as a subproject needs only the client library.
if not meson.is_subproject()
  subdir('storage')
  subdir('broker')
  subdir('tools')
  alias_target('installed', broker_program, cli_program, client_library)
  if get_option('tests')
    subdir('tests')
    subdir('bench')
  endif
endif
