sources = files('gss.cc', 'initiator.cc', 'keytab.cc', 'library.cc', 'login_options.cc', 'tickets.cc')
