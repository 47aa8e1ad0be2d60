sources = files('http_get.cc', 'libcurl.cc')
