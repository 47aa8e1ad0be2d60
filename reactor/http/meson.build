sources = files('http_client.cc', 'libcurl.cc')
