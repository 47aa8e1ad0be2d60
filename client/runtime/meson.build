sources = files('fork_guard.cc', 'runtime.cc')
