#include "engine/talk/block_exchange.h"

#include <algorithm>

#include "engine/turn/world.h"
#include "ipld/dag_cbor.h"
#include "list/node.h"

namespace ptwop::engine {
namespace {

/// Requests in flight to one source. Their responses fit into what a stream may have queued.
constexpr size_t kBlockRequestsMax = 3;
constexpr size_t kServedPerPeerMax = 2 * kBlockRequestsMax;
/// Counted from the source's last progress. It may first have to fetch the block itself.
constexpr uint64_t kSourceSilentMs = 60'000;

/// Snapshot chunks have the form of nodes too. Nothing else in a member's Kubo is served.
bool is_node_of(const ipld::Cid& channel, BytesView block) {
  const auto node = list::decode(block);
  return node && node->channel == channel;
}

}  // namespace

void BlockExchange::get(const ipld::Cid& channel, const ipld::Cid& cid,
                        const list::PublicKey& holder, const IsMember& is_member) {
  std::vector<list::PublicKey> sources = lane_.block_sources(channel);
  std::erase_if(sources, [&](const list::PublicKey& peer) { return !is_member(peer); });
  const bool is_direct = std::ranges::count(sources, holder) > 0;
  // If the holder's stream serves no blocks, no other member can ask it either.
  if (sources.empty() || (!is_direct && lane_.reaches(holder, channel)))
    return world_.ports.blocks.get(cid);
  Job job{channel, holder};
  if (!is_direct) {
    job.source = sources[world_.random() % sources.size()];
    job.holder = holder;
  }
  start(cid, std::move(job)).is_wanted_here = true;
}

BlockExchange::Job& BlockExchange::start(const ipld::Cid& cid, Job job) {
  job.order = ++started_;
  const auto [known, is_new] = jobs_.try_emplace(cid, std::move(job));
  if (is_new) world_.ports.local_blocks->read(cid);
  return known->second;
}

void BlockExchange::on_local_block(const ipld::Cid& cid, const Result<Bytes>& block) {
  const auto job = jobs_.find(cid);
  if (job == jobs_.end() || job->second.step != Step::reading) return;
  const auto source = job->second.source;
  if (block || !source || !lane_.reaches(*source, job->second.channel))
    return finish(job, block ? &*block : nullptr);
  job->second.step = Step::queued;
  send_requests(*source);
}

// In the order in which they were wanted, because a snapshot's chunks are used in that order.
void BlockExchange::send_requests(const list::PublicKey& source) {
  size_t requested = 0;
  std::map<uint64_t, Jobs::value_type*> queued;
  for (auto& item : jobs_) {
    if (item.second.source != source) continue;
    requested += item.second.step == Step::requested;
    if (item.second.step == Step::queued) queued[item.second.order] = &item;
  }
  for (auto next = queued.begin(); next != queued.end() && requested < kBlockRequestsMax; ++next) {
    auto& [cid, job] = *next->second;
    ipld::CborWriter request;
    request.array(2).bytes(cid.bytes()).bytes(job.holder ? job.holder->view() : BytesView());
    lane_.send(source, job.channel, 'G' + request.take(), true);
    job.step = Step::requested;
    ++requested;
  }
  if (requested == 0)
    deadlines_ms_.erase(source);
  else
    deadlines_ms_.try_emplace(source, world_.now_ms() + kSourceSilentMs);
}

void BlockExchange::on_message(const list::PublicKey& from, const ipld::Cid& channel,
                               BytesView message, bool may_fetch) {
  if (!world_.ports.local_blocks) return;
  const BytesView rest = message.substr(1);
  ++world_.stats.stream_messages_received;
  world_.stats.stream_bytes_received += message.size();
  if (message[0] == 'G') return on_request(from, channel, rest, may_fetch);
  const bool found = message[0] == 'B';
  const auto cid = found ? Result<ipld::Cid>(ipld::Cid::of(rest)) : ipld::Cid::from_bytes(rest);
  const auto job = cid ? jobs_.find(*cid) : jobs_.end();
  if (job == jobs_.end() || job->second.source != from || job->second.step != Step::requested)
    return world_.refuse("unexpected_block");
  const Bytes block(rest);
  // As after bitswap, the block is in our Kubo for a while: the next snapshot may share it.
  if (found && job->second.is_wanted_here)
    world_.ports.blocks.put(++world_.tickets, {{*cid, block}});
  finish(job, found ? &block : nullptr);
  deadlines_ms_.erase(from);
  send_requests(from);
}

void BlockExchange::on_request(const list::PublicKey& from, const ipld::Cid& channel,
                               BytesView request, bool may_fetch) {
  ipld::CborReader in(request);
  in.array(2);
  const ipld::Cid cid = list::read_cid(in);
  const BytesView holder = in.bytes();
  if (!in.finish("request") || (!holder.empty() && holder.size() != list::PublicKey::kSize))
    return world_.refuse("malformed_message");
  const auto is_served = [&](const auto& job) { return job.second.requesters.contains(from); };
  // Joining a job that waits for another daemon's search could make two daemons wait for each
  // other.
  const auto running = jobs_.find(cid);
  if (!may_fetch ||
      static_cast<size_t>(std::ranges::count_if(jobs_, is_served)) >= kServedPerPeerMax ||
      (running != jobs_.end() && (running->second.holder || running->second.source == from)))
    return lane_.send(from, channel, 'M' + Bytes(cid.bytes()), true);
  Job job{channel};
  for (const list::PublicKey& source : lane_.block_sources(channel))
    if (source.view() == holder && source != from) job.source = source;
  start(cid, std::move(job)).requesters[from] = channel;
}

void BlockExchange::finish(Jobs::iterator job, const Bytes* block) {
  const auto done = jobs_.extract(job);
  const ipld::Cid& cid = done.key();
  for (const auto& [peer, channel] : done.mapped().requesters) {
    const bool sends = block && block->size() <= Lane::kMessageBytesMax - 1 &&
                       lane_.room(peer, channel) && is_node_of(channel, *block);
    lane_.send(peer, channel, sends ? 'B' + *block : 'M' + Bytes(cid.bytes()), !sends);
  }
  if (!done.mapped().is_wanted_here) return;
  if (block)
    arrived_.push_back({cid, *block});
  else
    world_.ports.blocks.get(cid);
}

void BlockExchange::give_up_on(const list::PublicKey& source) {
  deadlines_ms_.erase(source);
  for (auto next = jobs_.begin(); next != jobs_.end();)
    if (const auto job = next++; job->second.source == source && job->second.step != Step::reading)
      finish(job, nullptr);
}

void BlockExchange::on_peer(const list::PublicKey& peer) {
  for (auto& [cid, job] : jobs_) job.requesters.erase(peer);
  give_up_on(peer);
}

void BlockExchange::on_progress(const list::PublicKey& peer) {
  if (const auto deadline = deadlines_ms_.find(peer); deadline != deadlines_ms_.end())
    deadline->second = world_.now_ms() + kSourceSilentMs;
}

void BlockExchange::tick() {
  for (const auto& [source, deadline_ms] : std::map(deadlines_ms_))
    if (world_.now_ms() >= deadline_ms) give_up_on(source);
}

uint64_t BlockExchange::due_ms() const {
  uint64_t due_ms = UINT64_MAX;
  for (const auto& [source, deadline_ms] : deadlines_ms_) due_ms = std::min(due_ms, deadline_ms);
  return due_ms;
}

}  // namespace ptwop::engine
