# The Raft core and its messages.
test('unit raft', executable('unit_raft', 'core_test.cpp', 'message_test.cpp',
  kwargs: unit_program, dependencies: [raft_dep], include_directories: include_directories('../..')), suite: 'quick')
