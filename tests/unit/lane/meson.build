# The handshake and framing of peer streams.
test('unit lane', executable('unit_lane', 'session_test.cpp',
  kwargs: unit_program, dependencies: [lane_dep, sodium_dep]), suite: 'quick')
