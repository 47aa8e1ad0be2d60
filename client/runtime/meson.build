sources = files('runtime.cc')
