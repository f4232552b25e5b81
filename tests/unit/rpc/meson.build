# JSON-RPC framing, sessions, permissions and methods.
test('unit rpc', executable('unit_rpc', 'allowances_test.cpp', 'bounds_test.cpp', 'clients_test.cpp', 'connection_test.cpp', 'feed_cursor_test.cpp', 'framing_test.cpp', 'health_test.cpp', 'methods_test.cpp', 'past_test.cpp', 'schema_test.cpp', 'session_test.cpp', 'verify_test.cpp',
  kwargs: unit_program, dependencies: [rpc_dep, boost_dep, threads_dep],
  include_directories: include_directories('../..')), suite: ['quick', 'deep'])
# The examples in rpc-schema/ match their schemas, and the build reports an invalid schema.
test('unit rpc schemas', import('python').find_installation(),
  args: [files('../../support/run_suite.py'), files('schemas_test.py')], suite: 'quick')
