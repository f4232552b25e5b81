// The engine's part of SQL on `tables` channels.
#include "engine/impl.h"

namespace ptwop::engine {

void Engine::watch_journals(std::function<void(const ChannelRef&)> on_news) {
  impl_->world.on_journal_news = std::move(on_news);
  for (const auto& [number, channel] : impl_->channels)
    if (channel->view()->is_derived()) impl_->world.on_journal_news(channel->view());
}

void Engine::update_derived(const ChannelRef& ref, PageUpdate update, Done<bool> done) {
  if (impl_->queues(&Engine::update_derived, ref, update, done)) return;
  const auto channel = usable(impl_->channels.at(ref->number), ref->name);
  if (!channel) return impl_->refuse(done, channel.error());
  impl_->world.turn.reply(std::move(done),
                          as_crdt(&impl_->touch(**channel))->derived().update(std::move(update)));
}

void Engine::commit_rows(const ChannelRef& ref, RowCommit commit, Done<std::string> done) {
  if (impl_->queues(&Engine::commit_rows, ref, commit, done)) return;
  auto channel = usable(impl_->channels.at(ref->number), ref->name);
  if (channel && !commit.ops.empty()) channel = impl_->writable(ref->address, *ref->type);
  if (!channel) return impl_->refuse(done, channel.error());
  as_crdt(&impl_->touch(**channel))->derived().commit(std::move(commit), std::move(done));
}

}  // namespace ptwop::engine
