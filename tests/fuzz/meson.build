# One program a decoder, made by clang's libFuzzer. tests/fuzz/fuzz_test.py runs them.
support_include = include_directories('../support')
fuzz_targets = []
foreach name, rooms : {
  'car': [ipld_dep],
  'changes': [rpc_dep, engine_dep],
  'cid': [ipld_dep],
  'commands': [types_dep],
  'config': [app_dep],
  'dag_cbor': [ipld_dep],
  'dag_json': [ipld_dep],
  'key_file': [access_dep],
  'kubo': [kubo_dep],
  'membership': [access_dep],
  'message': [sync_dep, access_dep],
  'node': [access_dep],
  'order': [raft_dep],
  'pack': [list_dep],
  'pages': [types_dep],
  'query': [rpc_dep, engine_dep],
  'record': [types_dep, access_dep],
  'replica': [engine_dep],
  'request': [rpc_dep, engine_dep],
  'session': [lane_dep],
  'sql_values': [sqldb_dep],
  'ticket': [access_dep],
}
  fuzz_targets += executable('fuzz_' + name, name + '.cpp', dependencies: rooms,
    include_directories: support_include, link_args: ['-fsanitize=fuzzer'], build_by_default: false)
endforeach
fuzz_targets += executable('fuzz_seeds', 'seeds.cpp', dependencies: [sync_dep, access_dep, types_dep],
  include_directories: support_include, build_by_default: false)
fuzz_targets += executable('fuzz_verdicts', 'verdicts.cpp', dependencies: [ipld_dep], build_by_default: false)
alias_target('fuzz', fuzz_targets)
