#include "types/lww_index.h"

#include "base/limits.h"

namespace ptwop::types {
namespace {

constexpr size_t kPlaceBytes = list::ListId::kSize + 8 + 8 + 4;  // list, time, number, index
constexpr size_t kStampedPlaceBytes = kPlaceBytes + 8 + 8;

}  // namespace

Bytes index_key(std::string_view key, const Rank& rank) {
  Bytes out = escaped(key);
  out += rank.id.list.view();
  if (rank.stamp != rank.id.time) {
    append_be64(out, rank.stamp);
    append_be64(out, 0);
  }
  append_be64(out, rank.id.time);
  append_be64(out, rank.id.number);
  append_be32(out, rank.id.index);
  return out;
}

std::optional<Rank> rank_at(BytesView place) {
  const bool stamped = place.size() == kStampedPlaceBytes;
  if (!stamped && place.size() != kPlaceBytes) return std::nullopt;
  Rank rank;
  rank.id.list = list::ListId::from(place);
  place.remove_prefix(list::ListId::kSize);
  rank.stamp = read_be64(place);
  if (stamped) place.remove_prefix(16);
  rank.id.time = read_be64(place);
  rank.id.number = read_be64(place.substr(8));
  rank.id.index = read_be32(place.substr(16));
  return rank;
}

uint64_t seen_upto(const SourceNode& node, const OpId& by, const OpContext& of) {
  if (const auto named = node.seen.find(of.id.list); named != node.seen.end())
    return named->second.number;
  const bool is_own = node.writer == of.writer && by.time > of.id.time;
  return is_own && node.seen.size() == limits::kSeenMax ? UINT64_MAX : 0;
}

Result<void> scan_backwards(const StateReader& state, std::string_view key,
                            const std::function<SkipBelow(const Rank&)>& visit, size_t skips_max) {
  const Bytes prefix = escaped(key);
  std::optional<Bytes> next = after_prefix(prefix);
  const auto visit_row = [&](BytesView place, BytesView) -> Result<bool> {
    const auto rank = rank_at(place.substr(prefix.size()));
    if (!rank) return corrupt_state("kv");
    const SkipBelow below = visit(*rank);
    if (!below) return true;
    next = Bytes(prefix).append(rank->id.list.view());
    if (*below) append_be64(*next, *below);
    return false;
  };
  for (size_t skips = 0; next && skips < skips_max; ++skips)
    PTWOP_CHECK(try_scan(state, Space::index, {prefix, *std::exchange(next, {})}, true, visit_row));
  return {};
}

Result<std::vector<Rank>> last_by_list(const StateReader& state, std::string_view key,
                                       uint64_t upto_ms, size_t most) {
  std::vector<Rank> found;
  const auto take = [&](const Rank& rank) -> SkipBelow {
    if (written_ms(rank) > upto_ms) return std::nullopt;
    found.push_back(rank);
    return 0;
  };
  PTWOP_CHECK(scan_backwards(state, key, take, most));
  return found;
}

}  // namespace ptwop::types
