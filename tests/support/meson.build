kubo_support = static_library('kubo_support', 'fake_kubo.cpp', 'fake_kubo_p2p.cpp', 'fake_kubo_session.cpp', 'kubo_replica.cpp', dependencies: [kubo_dep, sodium_dep],
  include_directories: include_directories('..'))
kubo_support_dep = declare_dependency(link_with: kubo_support, include_directories: include_directories('..'),
  dependencies: [kubo_dep])

# Replicas of the engine in virtual time.
replicas_lib = static_library('replicas', 'replicas.cpp', dependencies: [engine_dep])
replicas_dep = declare_dependency(link_with: replicas_lib, include_directories: include_directories('.'), dependencies: [engine_dep])

# Linked whole, because it overrides functions of libsodium.
signature_cache_dep = declare_dependency(link_whole: static_library('signature_cache', 'signatures.cpp', dependencies: [sodium_dep]),
  dependencies: [sodium_dep, cpp.find_library('dl', required: false)])
