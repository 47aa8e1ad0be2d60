sources = files('client_config.cc', 'errors.cc', 'properties.cc', 'property_reader.cc', 'sasl_config.cc', 'tls_config.cc')
