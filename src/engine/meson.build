engine_lib = static_library('engine',
  'turn/transaction.cpp',
  'lists/again.cpp', 'lists/compacted.cpp', 'lists/lists.cpp', 'lists/waiting.cpp',
  'talk/aliases.cpp', 'talk/lane.cpp', 'talk/talk.cpp', 'talk/topics.cpp',
  'blocks/archive.cpp', 'blocks/bulk.cpp', 'blocks/items.cpp', 'blocks/outbox.cpp', 'blocks/pins.cpp', 'blocks/replaced.cpp', 'blocks/verify.cpp',
  'channel/ahead.cpp', 'channel/applier.cpp', 'channel/arrivals.cpp', 'channel/asked.cpp', 'channel/calls.cpp', 'channel/core.cpp', 'channel/channel.cpp', 'channel/compaction.cpp', 'channel/compactor.cpp', 'channel/decided.cpp', 'channel/group.cpp', 'channel/history.cpp', 'channel/holds.cpp', 'channel/invitations.cpp', 'channel/levelling.cpp', 'channel/merging.cpp', 'channel/other_branch.cpp', 'channel/own_lists.cpp', 'channel/pace.cpp', 'channel/partitions.cpp', 'channel/raft.cpp', 'channel/recount.cpp', 'channel/repeater.cpp', 'channel/roles.cpp', 'channel/snapshot.cpp', 'channel/source.cpp', 'channel/stamps.cpp', 'channel/transfer.cpp', 'channel/voters.cpp', 'channel/weighing.cpp', 'channel/writer.cpp',
  'change_feed.cpp', 'channels.cpp', 'directory.cpp', 'engine.cpp', 'events.cpp', 'followers.cpp', 'governing.cpp', 'in_kubo.cpp', 'opening.cpp', 'ordering.cpp', 'records.cpp', 'talks.cpp', 'turn.cpp', 'upkeep.cpp', 'waiters.cpp',
  dependencies: [sync_dep, types_dep, access_dep, raft_dep])
engine_dep = declare_dependency(link_with: engine_lib, dependencies: [sync_dep, types_dep, access_dep, raft_dep])
