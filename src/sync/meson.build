sync_lib = static_library('sync', 'clocks.cpp', 'digest.cpp', 'message.cpp', 'peers.cpp', 'release.cpp', 'replicator.cpp', dependencies: [list_dep])
sync_dep = declare_dependency(link_with: sync_lib, dependencies: [list_dep])
