poll_io_lib = static_library('poll_io', files('poll_io.cc'), dependencies : reactor_dep)
poll_io_dep = declare_dependency(link_with : poll_io_lib, dependencies : reactor_dep)

unit_main_lib = static_library('unit_main', 'unit_main.cc', dependencies : gtest_dep, override_options : unoptimized)
unit_main_dep = declare_dependency(link_with : unit_main_lib, dependencies : [gtest_dep, gmock_dep])
