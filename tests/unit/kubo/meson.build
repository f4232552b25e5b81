# The Kubo client, against a fake Kubo.
test('unit kubo', executable('unit_kubo', 'address_test.cpp', 'wire_test.cpp', 'dial_failure_test.cpp', 'client_test.cpp', 'peers_test.cpp', 'adapter_test.cpp', 'removals_test.cpp',
  'connection_limits_test.cpp',
  kwargs: unit_program, dependencies: [kubo_dep, kubo_support_dep]), suite: 'quick')
