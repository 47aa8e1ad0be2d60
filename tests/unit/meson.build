# Each folder adds its programs to this list. The files of a program are compiled as one unit, so each test file has a
# namespace of its own, and each runs as one test in a process of its own.
unit_programs = []
subdir('reactor')
subdir('proto')
subdir('client')
subdir('storage')
subdir('broker')
subdir('bench')

foreach program : unit_programs
  name = program['name'] + '_test'
  sources = []
  foreach file : program['files']
    sources += files(program['folder'] / file)
  endforeach
  unit = folder_units ? custom_target(input : sources, output : name + '.cc', kwargs : unit_of) : sources
  tests = executable(name, unit, dependencies : [unit_main_dep, program['uses']], override_options : unoptimized)
  foreach file : program['files']
    test(
      program['folder'] / file.replace('_test.cc', ''),
      tests,
      args : '--file=' + file,
      workdir : meson.project_source_root(),
      timeout : 120,
      suite : 'unit',
    )
  endforeach
endforeach
