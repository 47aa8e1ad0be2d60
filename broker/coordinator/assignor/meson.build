sources = files('assignor.cc', 'ownership.cc', 'range.cc', 'uniform.cc')
