sources = files('gss.cc', 'initiator.cc', 'library.cc', 'login_options.cc', 'tickets.cc')
