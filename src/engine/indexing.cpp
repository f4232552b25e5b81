// The engine's part of `doc.index` and `log.index`.
#include <algorithm>

#include "engine/impl.h"

namespace ptwop::engine {
namespace {

bool is_building(const Channel& channel, const std::string& path) {
  return std::ranges::count(as_crdt(&channel)->index_status().building, path) > 0;
}

}  // namespace

void Engine::index(const std::string& name, const IndexRequest& request, Done<IndexStatus> done,
                   std::function<bool()> left) {
  if (impl_->queues(&Engine::index, name, request, done, left)) return;
  Impl& e = *impl_;
  Channel* channel = e.channels.find(name);
  if (const auto ok = usable(channel, name); !ok) return e.refuse(done, ok.error());
  if (!channel->membership() || !as_crdt(channel))
    return e.refuse(done, fail(Code::wrong_type, "the channel has no documents to index"));
  if (!request.path.empty())
    if (const auto changed = as_crdt(&e.touch(*channel))->change_index(request.path, request.drop);
        !changed)
      return e.refuse(done, changed.error());

  const uint32_t number = channel->view()->number;
  const auto commit_failed = [&world = e.world, began_ms = e.world.now_ms()] {
    return world.failed_commit && world.failed_commit_ms > began_ms;
  };
  const auto outcome = [=, &e]() -> Result<IndexStatus> {
    PTWOP_TRY(const Channel* now, usable(e.channels.at(number), name));
    if (!commit_failed() || !is_building(*now, request.path)) return as_crdt(now)->index_status();
    const Error& error = *e.world.failed_commit;
    return fail(error.code,
                "the index is not complete, and its build resumes once writes succeed again: {}",
                error.message);
  };
  const auto is_over = [=](const Channel& now) {
    return now.quarantine() || commit_failed() || !is_building(now, request.path);
  };
  const auto wait = [=, &e, done = std::move(done),
                     left = std::move(left)](const Result<bool>& committed) {
    if (!committed) return done(committed.error());
    const Channel* now = e.channels.at(number);
    if (!now || request.drop || is_over(*now)) return done(outcome());
    e.waiters.add(
        *now, is_over, request.wait_ms, [=](const Result<bool>&) { done(outcome()); }, left);
  };
  e.world.turn.reply<bool>(wait, true);
}

}  // namespace ptwop::engine
