sync_lib = static_library('sync', 'clocks.cpp', 'message.cpp', 'peers.cpp', 'received_clocks.cpp', 'replicator.cpp', 'sensors.cpp', dependencies: [list_dep])
sync_dep = declare_dependency(link_with: sync_lib, dependencies: [list_dep])
