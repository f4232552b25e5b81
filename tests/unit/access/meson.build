# Identities, keys, membership, invitations and encrypted bodies.
test('unit access', executable('unit_access',
  'alias_test.cpp', 'body_test.cpp', 'boxes_test.cpp', 'control_test.cpp', 'identity_test.cpp', 'key_file_test.cpp',
  'machine_invitation_test.cpp', 'manifest_test.cpp', 'membership_test.cpp', 'secret_test.cpp', 'ticket_test.cpp',
  kwargs: unit_program, dependencies: [access_dep, zstd_dep, sodium_dep], include_directories: include_directories('../..')), suite: ['quick', 'deep'], timeout: 120)
