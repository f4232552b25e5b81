#include "sqldb/databases.h"

#include <algorithm>

#include "engine/engine.h"

namespace ptwop::sqldb {
namespace {

/// Connections that are kept for who comes again.
constexpr size_t kWritersKept = 8;
constexpr size_t kTxBytes = 16;
/// Transactions of which can be asked what became of them: the last so many that were begun.
constexpr size_t kBegunKept = 10'000;

void ask_beside(const SqlTask& task, std::function<void()> job) {
  if (!task.thread(std::move(job)))
    task.done(fail(Code::overloaded, "Too many questions wait already: ask again soon."));
}

/// Within an open transaction, a request need not name the channel or the partition.
bool names_other_database(const SqlTask& task, const engine::ChannelView& channel,
                          const std::string& partition) {
  return (task.channel && task.channel->number != channel.number) ||
         (!task.partition.empty() && task.partition != partition);
}

}  // namespace

void Databases::ask(SqlTask task) {
  if (!task.stale) return ask_engine(std::move(task));
  ask_beside(task, [this, task] {
    const auto answer = readers_.answer_again(task);
    answer ? task.done(*answer) : ask_engine(task);
  });
}

void Databases::ask_engine(SqlTask task) {
  ports_.submit([this, task = std::move(task)](engine::Engine& engine) {
    const engine::GroupRef of = order_of(task.channel, task.partition);
    if (!task.here && !engine.has_group(of)) return elsewhere_.run(task);
    const auto go_on = [this, task](const Result<std::string>& at) {
      if (!at) return task.done(at.error());
      ask_beside(task, [this, task, at = *at] { task.done(readers_.answer(task, at)); });
    };
    const uint64_t now = ports_.clock.mono_ms();
    task.stale ? engine.applied(of, go_on)
               : engine.read_barrier(of, task.until_ms - std::min(now, task.until_ms), go_on);
  });
}

void Databases::run(SqlTask task) {
  if (task.kind == SqlTask::Kind::ask) return ask(std::move(task));
  std::shared_ptr<Writer> writer;
  {
    std::unique_lock lock(mutex_);
    const auto begun = task.tx.empty() ? begun_.end() : begun_.find(task.tx);
    if (begun != begun_.end()) {
      if (names_other_database(task, *begun->second.first, begun->second.second)) {
        lock.unlock();
        return task.done(fail(Code::invalid_params,
                              "\"tx\" was begun on another channel or partition. The statements "
                              "were not run."));
      }
      task.channel = begun->second.first;
      task.partition = begun->second.second;
    }
    if (task.tx.empty() || begun != begun_.end()) {
      if (writers_.size() >= kWritersKept)  // those that nobody else holds are idle
        std::erase_if(writers_, [](const auto& item) {
          return item.second.use_count() == 1 && item.second->idle();
        });
      auto& its = writers_[{task.channel->number, task.partition}];
      if (!its) its = std::make_shared<Writer>(ports_, elsewhere_);
      writer = its;
    }
    if (task.kind == SqlTask::Kind::begin) {
      task.tx = hex(ports_.entropy.bytes(kTxBytes));
      begun_[task.tx] = {task.channel, task.partition};
      last_begun_.push_back(task.tx);
      if (last_begun_.size() > kBegunKept) {
        begun_.erase(last_begun_.front());
        last_begun_.pop_front();
      }
    }
  }
  writer ? writer->add(std::move(task)) : task.done(no_tx());
}

Bytes Databases::new_id() const { return ports_.entropy.bytes(types::kSqlIdBytes); }

std::string Databases::why_behind(uint32_t channel, const std::string& partition) {
  const std::scoped_lock lock(mutex_);
  const auto writer = writers_.find({channel, partition});
  return writer == writers_.end() ? "" : writer->second->why_behind();
}

}  // namespace ptwop::sqldb
