access_lib = static_library('access',
  'again.cpp', 'alias.cpp', 'body.cpp', 'boxes.cpp', 'control.cpp', 'epochs.cpp', 'excerpt.cpp', 'identity.cpp', 'key_file.cpp', 'manifest.cpp', 'members.cpp', 'membership.cpp', 'quotes.cpp',
  'machine_invitation.cpp', 'membership_ops.cpp', 'names.cpp', 'secret.cpp', 'ticket.cpp',
  dependencies: [list_dep, sodium_dep, zstd_dep])
access_dep = declare_dependency(link_with: access_lib, dependencies: [list_dep])
