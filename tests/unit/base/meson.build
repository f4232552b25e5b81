# JSON, bytes, files, log lines and multiaddrs.
test('unit base', executable('unit_base', 'json_test.cpp', 'bytes_test.cpp', 'files_test.cpp', 'log_test.cpp', 'multiaddr_test.cpp',
  kwargs: unit_program, dependencies: [base_dep, simdjson_dep], include_directories: include_directories('../..')), suite: 'quick')
