sources = files('log_verifier.cc', 'verifier_pass.cc', 'verifier_shard.cc')
