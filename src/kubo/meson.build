# Of the engine it needs the ports' header only, not the library.
kubo_lib = static_library('kubo',
  'address.cpp', 'api.cpp', 'block_gets.cpp', 'client.cpp', 'meeting.cpp', 'peers.cpp', 'pins.cpp', 'presence.cpp', 'publisher.cpp',
  'removals.cpp', 'swarm.cpp', 'wire.cpp', 'dial_failure.cpp', 'connection_limits.cpp',
  dependencies: [ipld_dep, lane_dep, net_dep])
kubo_dep = declare_dependency(link_with: kubo_lib, dependencies: [ipld_dep, lane_dep, net_dep])
