# Each folder adds its programs to this list. The files of a program are compiled as one unit, so each test file has a
# namespace of its own, and each runs as one test in a process of its own.
unit_programs = []
subdir('reactor')
subdir('proto')
subdir('client')
subdir('storage')
subdir('broker')
subdir('cli')
subdir('bench')

unit_sources = {}
all_unit_sources = []
unit_uses = [unit_main_dep]
foreach program : unit_programs
  name = program['name'] + '_test'
  sources = []
  foreach file : program['files']
    sources += files(program['folder'] / file)
  endforeach
  unit = folder_units ? custom_target(input : sources, output : name + '.cc', kwargs : unit_of) : sources
  unit_sources += {name : unit}
  all_unit_sources += unit
  unit_uses += program['uses']
endforeach
# Meson shares a precompiled header only within a target, so this library compiles the programs. Nothing links it.
unit_objects = static_library(
  'unit_objects',
  all_unit_sources,
  cpp_args : pch_args,
  cpp_pch : '../support/precompiled.h',
  dependencies : unit_uses,
  override_options : unoptimized,
  build_by_default : false,
)

unit_tests = []
module_tests = {}
foreach program : unit_programs
  name = program['name'] + '_test'
  module = program['folder'] in ['reactor', 'proto'] ? 'core' : program['folder'].split('/')[0]
  objects = unit_objects.extract_objects(unit_sources[name])
  tests = executable(name, objects : objects, dependencies : [unit_main_dep, program['uses']])
  unit_tests += tests
  module_tests += {module : module_tests.get(module, []) + [tests]}
  foreach file : program['files']
    test(
      program['folder'] / file.replace('_test.cc', ''),
      tests,
      args : '--file=' + file,
      workdir : meson.project_source_root(),
      timeout : 120,
      suite : ['unit', module],
    )
  endforeach
endforeach
