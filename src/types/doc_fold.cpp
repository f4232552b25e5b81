#include "types/doc_fold.h"

#include <algorithm>

#include "ipld/dag_cbor.h"
#include "types/doc.h"

namespace ptwop::types {
namespace {

constexpr size_t kFoldStepsMax = 256;

/// Reads an operation. The result points into `bytes`.
Result<Operation> read_into(Bytes& bytes, const NodeSource& source, const Rank& rank) {
  PTWOP_TRY(bytes, source.operation(rank.id));
  return doc_type().read(bytes);
}

}  // namespace

Result<bool> DocFold::advance(const StateReader& state, const NodeSource& source,
                              std::string_view id, const DocRow& row,
                              const RetentionWindow& window) {
  if (complete_) return true;
  std::vector<std::pair<Rank, DocWord>> steps;
  PTWOP_CHECK(
      Document::operations_after(state, id, row, cursor_, [&](const Rank& rank, DocWord word) {
        steps.push_back({rank, word});
        return steps.size() < kFoldStepsMax;
      }));
  const Rank old_root = root;
  bool more = true;
  for (const auto& [rank, word] : steps) {
    has_real |= !is_tombstone(rank);
    if (cursor_ == end && written_ms(rank) < window.since_ms) {
      PTWOP_CHECK(fold(source, rank, word));
      end = rank;
    } else {
      PTWOP_TRY(more, look_ahead(source, rank, word, window));
    }
    cursor_ = rank;
    if (!more) break;
  }
  if (root != old_root && root != Rank{}) {
    root_expires_ms = row.expires_ms;
    if (root != row.root) {
      Bytes bytes;
      PTWOP_TRY(const Operation put, read_into(bytes, source, root));
      root_expires_ms = put.time_ms;
    }
  }
  has_real |= !more;  // the operations that were not visited may be real
  complete_ = !more || steps.size() < kFoldStepsMax;
  return complete_;
}

Result<void> DocFold::fold(const NodeSource& source, const Rank& rank, DocWord word) {
  if (word == DocWord::free) return fold_free(source, rank);
  if (word == DocWord::over) {
    end_document(rank);
    return {};
  }
  if (word == DocWord::del) {
    del = last_del = rank;
    return {};
  }
  if (first_change_.stamp != rank.stamp) first_change_ = rank;
  if (word == DocWord::patch) return fold_patch(source, rank);
  if (word == DocWord::hold) {
    PTWOP_TRY(const SourceNode node, source.node(rank.id));
    holders[node.writer] = rank;
  } else if (!holders.empty()) {
    holders.clear();
    removers.insert(rank);
  }
  root = shown = rank;
  del = {};
  winners_.clear();
  oldest_upon = UINT64_MAX;
  return {};
}

Result<void> DocFold::fold_patch(const NodeSource& source, const Rank& rank) {
  patch_stamp_ = rank.stamp;
  Bytes bytes;
  PTWOP_TRY(const Operation patch, read_into(bytes, source, rank));
  if (patch.upon && *patch.upon < over.stamp) return {};
  oldest_upon = std::min(oldest_upon, patch.upon.value_or(UINT64_MAX));
  each_patched_path(patch.value, [&](const Path& path, BytesView) {
    auto below = winners_.lower_bound(path);
    while (below != winners_.end() && below->first.starts_with(path)) below = winners_.erase(below);
    winners_.emplace_hint(below, path, rank);
  });
  shown = rank;
  del = {};
  return {};
}

Result<void> DocFold::fold_free(const NodeSource& source, const Rank& rank) {
  Bytes bytes;
  PTWOP_TRY(const Operation free, read_into(bytes, source, rank));
  if (holders.erase(free.holder) == 0) return {};
  if (holders.empty()) {
    end_document(rank);
    freed = true;
    replaceable = first_change_.stamp == rank.stamp ? first_change_ : rank;
    if (patch_stamp_ == rank.stamp) replaceable = {};
    return {};
  }
  removers.insert(rank);
  last_free = rank;
  const auto latest = std::ranges::max_element(holders, {}, &decltype(holders)::value_type::second);
  bridges[latest->second] = rank.stamp;
  return {};
}

void DocFold::end_document(const Rank& rank) {
  over = rank;
  root = del = shown = {};
  root_expires_ms = 0;
  oldest_upon = UINT64_MAX;
  freed = false;
  holders.clear();
  removers.clear();
  bridges.clear();
  winners_.clear();
}

// A read of the past applies only the operations up to its time. With explicit stamps, that can
// include an operation but not the `put` or `over` below it.
Result<bool> DocFold::look_ahead(const NodeSource& source, const Rank& rank, DocWord word,
                                 const RetentionWindow& window) {
  if (word == DocWord::patch && !bridges.empty()) {
    Bytes bytes;
    PTWOP_TRY(const Operation patch, read_into(bytes, source, rank));
    oldest_upon = std::min(oldest_upon, patch.upon.value_or(UINT64_MAX));
  }
  if (written_ms(rank) < replaced_ms_) {
    if (word == DocWord::patch)
      patched_later = true;
    else if (word >= DocWord::hold && !holders.empty())
      holders_change_later = true;
    else if (word != DocWord::del && word != DocWord::free)
      replaced_ms_ = written_ms(rank);
  }
  if (!bridges.empty()) return true;
  if (holders_change_later || (holders.empty() && (patched_later || del == Rank{}))) return false;
  return replaced_ms_ == UINT64_MAX || rank.stamp <= window.stamp_max;
}

std::optional<Bytes> DocFold::remainder_at(const Path& path, BytesView value, const Rank& rank,
                                           std::set<OpId>& by) const {
  const auto is_overwritten = [&](const Path& at) {
    const auto winner = winners_.find(at);
    if (winner == winners_.end() || winner->second <= rank) return false;
    by.insert(winner->second.id);
    return true;
  };
  if (is_overwritten(path)) return std::nullopt;
  const auto below = winners_.upper_bound(path);
  if (below == winners_.end() || !below->first.starts_with(path)) return Bytes(value);
  ipld::CborReader in(value);
  if (in.peek() != ipld::CborKind::map) {  // a later patch made an object of it
    by.insert(below->second.id);
    return ipld::CborWriter().null().take();
  }
  const size_t count = in.map();
  if (count == 0 && !is_overwritten(Path(path).append(kBeObject))) return Bytes(value);
  std::vector<std::pair<std::string_view, Bytes>> members;
  for (size_t i = 0; i < count; ++i) {
    const std::string_view name = in.key();
    if (auto left = remainder_at(member_path(path, name), in.item(), rank, by))
      members.emplace_back(name, std::move(*left));
  }
  if (members.empty()) return std::nullopt;
  ipld::CborWriter out;
  out.map(members.size());
  for (const auto& [name, member] : members) out.key(name).raw(member);
  return out.take();
}

}  // namespace ptwop::types
