#include "ctl/sql/quorum_notice.h"

#include <fmt/format.h>

#include <chrono>

#include "ctl/client.h"
#include "ctl/output.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr std::chrono::seconds kNoticeAfter{1};
constexpr uint64_t kStatusAnswerMs = 5'000;

}  // namespace

QuorumNotice::QuorumNotice(std::string socket, const std::string& channel,
                           const std::string& partition) {
  const bool all = partition == "*";
  json::Value params = object_value();
  set(params, "channel", text_value(channel));
  if (!partition.empty() && !all) set(params, "partition", text_value(partition));
  thread_ = std::thread(
      [this, socket = std::move(socket), text = to_json(params), all] { run(socket, text, all); });
}

QuorumNotice::~QuorumNotice() {
  {
    const std::lock_guard lock(mutex_);
    done_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void QuorumNotice::run(const std::string& socket, const std::string& params, bool all_partitions) {
  std::unique_lock lock(mutex_);
  while (!changed_.wait_for(lock, kNoticeAfter, [this] { return done_; })) {
    lock.unlock();
    std::vector<Tried> tried;
    auto client = Client::connect({socket}, tried);
    if (!client) return;
    const auto status = client->call("raft.status", params, in_ms(kStatusAnswerMs));
    lock.lock();
    if (!status || !status->ok || done_) return;
    const auto& problems = member(status->body, "problems").items;
    if (problems.empty() || !member_true(problems.front(), "blocks_writes") ||
        (member_true(status->body, "can_write") && !all_partitions))
      continue;
    return note(fmt::format("Still waiting (Ctrl-C cancels): {}.",
                            clean(member_text(problems.front(), "message"))));
  }
}

}  // namespace ptwop::ctl
