sources = files('base64.cc')
