# The replication protocol, also among 100 members.
test('unit sync', executable('unit_sync', 'crowd_test.cpp', 'digest_test.cpp', 'message_test.cpp', 'replicator_test.cpp',
  kwargs: unit_program, dependencies: [sync_dep], include_directories: include_directories('../..')), suite: 'quick')
