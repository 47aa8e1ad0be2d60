# build/asan has these for the short run of tools/test. tests/fuzz/run has an optimized build folder for long runs.
fuzzers = {
  'fuzz_frame' : [batch_dep, all_messages_dep],
  'fuzz_request' : [batch_dep, all_messages_dep],
  'fuzz_response' : [batch_dep, all_messages_dep],
  'fuzz_batch' : [storage_dep, all_messages_dep],
  'fuzz_produce' : broker_dep,
  'fuzz_groups' : broker_dep,
  'fuzz_http' : broker_dep,
  'fuzz_login' : broker_dep,
  'fuzz_client' : client_dep,
  'fuzz_members' : consumer_dep,
}
programs = []
foreach name, uses : fuzzers
  programs += executable(name, files(name + '.cc'), dependencies : uses, link_args : '-fsanitize=fuzzer')
endforeach
alias_target('fuzzers', programs)
