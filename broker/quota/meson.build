sources = files('connection_quota.cc')
