sources = files('jwt.cc')
