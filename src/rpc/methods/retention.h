// The parts of results that channel.info, channel.set and channel.purge share.
#pragma once
#include "rpc/methods/channels.h"

namespace ptwop::rpc {

inline void render_unready(json::Writer& w, const engine::UnreadyMembers& unready) {
  if (!unready.older.empty()) w.members("older", unready.older);
  if (!unready.unheard.empty()) w.members("unheard", unready.unheard);
}

inline void render_stays(json::Writer& w, const std::vector<engine::RetainedList>& lists) {
  if (lists.empty()) return;
  w.key("stays").array();
  for (const engine::RetainedList& list : lists)
    w.object_of("list", list.list, "writer", list.writer, "bytes", list.bytes, "why", list.why);
  w.end_array();
}

}  // namespace ptwop::rpc
