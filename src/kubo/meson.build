# Of the engine it needs the ports' header only, not the library.
kubo_lib = static_library('kubo',
  'adapter.cpp', 'address.cpp', 'api.cpp', 'block_gets.cpp', 'blocks.cpp', 'client.cpp', 'look.cpp', 'meeting.cpp', 'peers.cpp', 'pins.cpp', 'presence.cpp', 'publisher.cpp',
  'removals.cpp', 'routing.cpp', 'subscriptions.cpp', 'swarm.cpp', 'wire.cpp', 'dial_failure.cpp',
  dependencies: [ipld_dep, lane_dep, net_dep])
kubo_dep = declare_dependency(link_with: kubo_lib, dependencies: [ipld_dep, lane_dep, net_dep])
