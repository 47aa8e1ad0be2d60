sources = files('http_connection.cc', 'http_message.cc', 'http_server.cc', 'query_string.cc')
