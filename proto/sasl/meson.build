sources = files('base64.cc', 'jaas.cc', 'scram.cc', 'scram_crypto.cc')
