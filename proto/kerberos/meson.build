sources = files('gss.cc', 'library.cc')
