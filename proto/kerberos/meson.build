sources = files('gss.cc', 'library.cc', 'login_options.cc')
