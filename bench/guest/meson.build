sources = files('produce_server.cc', 'raw_server.cc', 'reply_cost.cc', 'tls_end.cc')
unit = folder_units ? custom_target(input : sources, output : 'reply_cost_unit.cc', kwargs : unit_of) : sources
executable('reply_cost', unit, dependencies : load_sockets_dep, build_by_default : not sanitized)
