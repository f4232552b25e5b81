raft_sources = files('core.cpp', 'log.cpp', 'message.cpp')
raft_lib = static_library('raft', raft_sources, dependencies: [list_dep])
raft_dep = declare_dependency(link_with: raft_lib, dependencies: [list_dep])
