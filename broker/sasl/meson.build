sources = files('sasl_listeners.cc')
