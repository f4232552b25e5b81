#include "engine/replica/indexer.h"

#include "types/owned_paths.h"

namespace ptwop::engine {
namespace {

/// A failed commit also fails the other requests of its turn, so it is not repeated at once.
constexpr uint64_t kIndexRetryMs = 5'000;

}  // namespace

Result<void> Indexer::load() {
  if (!core_.type()) return {};
  if (world_.failed_commit) throttle_.rest(kIndexRetryMs);
  if (core_.type()->is_signed()) {
    PTWOP_TRY(has_path_index_, types::is_path_index_complete(applier_.state()));
  }
  return types::has_paths(*core_.type()) ? builder_.load(applier_.state()) : Result<void>();
}

bool Indexer::is_pending() const {
  return core_.type() && core_.type()->is_signed() ? !has_path_index_ : builder_.indexes().pending;
}

Result<void> Indexer::change(const std::string& path, bool drop) {
  ChannelState state = applier_.state();
  auto changed = builder_.change(state, path, drop);
  if (!changed && changed.error().code != Code::invalid_params) core_.break_turn(changed.error());
  throttle_.wake();
  turn_.sync_with_commit();
  return changed;
}

void Indexer::advance() {
  if (!is_pending() || turn_.broken || !throttle_.begin()) return;
  ChannelState state = applier_.state();
  const auto spend = [this](size_t bytes) {
    throttle_.spend(1, bytes);
    return throttle_.has_budget();
  };
  if (core_.type()->is_signed()) {
    const auto complete = types::build_path_index(state, spend);
    has_path_index_ = core_.ok_or_break(complete) && *complete;
  } else {
    core_.break_if_failed(builder_.advance(*core_.type(), state, spend));
  }
  // Otherwise another client's write would have to sync all earlier steps.
  turn_.sync_with_commit();
}

IndexStatus Indexer::status() const {
  const types::DocIndexes& indexes = builder_.indexes();
  return {indexes.ready, indexes.building, builder_.done(), builder_.total()};
}

}  // namespace ptwop::engine
