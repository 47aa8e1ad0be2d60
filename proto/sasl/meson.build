sources = files('jaas.cc', 'scram.cc', 'scram_crypto.cc')
