unit_main_lib = static_library('unit_main', 'unit_main.cc', dependencies : gtest_dep, override_options : unoptimized)
unit_main_dep = declare_dependency(link_with : unit_main_lib, dependencies : [gtest_dep, gmock_dep])
