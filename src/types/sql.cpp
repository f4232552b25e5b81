#include "types/sql.h"

#include <utility>

#include "base/mutant.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

using ipld::CborReader;
using ipld::CborWriter;

constexpr std::string_view kPages = "pages";
/// These limits bound the work that one transaction causes on every replica. Writers commit a
/// transaction above 32 MiB through a staging partition.
constexpr uint64_t kPartsMax = 100;
constexpr size_t kRangesBytesMax = 1 << 20;
constexpr uint64_t kPagesTouchedMax = (128 << 20) / kSqlPageBytes;
/// Maximum number of pages of an expired staging partition that one operation deletes.
constexpr size_t kExpirePagesMax = 4096;

// Space::state maps partition → VersionedValue, whose value holds the database size. Space::index
// has these rows besides those of consensus_type.cpp, by first byte:
//   'd' partition → id(16) count(4) schema(8), then SqlHead::place if it differs from the name
//   'p' escaped SqlHead::place, page number(4) → the page
//   's' escaped partition, id(16) part(4) → ranges buffered until the last part arrives
Bytes head_row(std::string_view partition) { return 'd' + Bytes(partition); }
Bytes page_row(std::string_view place, uint32_t number) {
  Bytes row = 'p' + escaped(place);
  append_be32(row, number);
  return row;
}

Bytes part_row(std::string_view partition, BytesView id, uint64_t part) {
  Bytes row = 's' + escaped(partition) + Bytes(id);
  append_be32(row, static_cast<uint32_t>(part));
  return row;
}

/// Returns the buffered parts of transaction `id` in order, and deletes all buffered parts of the
/// partition, including those of other transactions.
Result<std::vector<Bytes>> take_parts(State& state, std::string_view partition, BytesView id) {
  const Bytes all = 's' + escaped(partition), ours = all + Bytes(id);
  std::vector<Bytes> rows, parts;
  PTWOP_CHECK(
      state.scan(Space::index, all, after_prefix(all), false, [&](BytesView row, BytesView ranges) {
        rows.emplace_back(row);
        if (row.starts_with(ours)) parts.emplace_back(ranges);
        return true;
      }));
  for (const Bytes& row : rows) PTWOP_CHECK(state.erase(Space::index, row));
  return parts;
}

/// Deletes up to `most` pages numbered above `count`, and returns how many it deleted. It scans the
/// stored pages, so the cost does not depend on the declared database size.
Result<size_t> erase_pages_after(State& state, std::string_view place, uint32_t count,
                                 size_t most = SIZE_MAX) {
  const KeyRange pages{page_row(place, count) + '\0', page_row(place, UINT32_MAX) + '\0'};
  PTWOP_TRY(const auto gone, scan_keys(state, Space::index, pages, most));
  for (const Bytes& row : gone) PTWOP_CHECK(state.erase(Space::index, row));
  return gone.size();
}

Result<void> erase_all_pages(State& state, std::string_view place) {
  return state.erase_prefix(Space::index, 'p' + escaped(place));
}

Result<void> put_head(State& state, std::string_view partition, const SqlHead& head) {
  Bytes row = head.id;
  append_be32(row, head.count);
  append_be64(row, head.schema);
  if (head.place != partition) row += head.place;
  return state.put(Space::index, head_row(partition), std::move(row));
}

/// Restarts the expiry timer of a staging partition, or cancels it if `version` is 0. Returns the
/// new expiry time; 0 if cancelled or not a staging partition.
Result<uint64_t> reset_staging_expiry(CommandStep& step, std::string_view partition,
                                      uint64_t version) {
  if (!partition.starts_with(kSqlStaging)) return 0;
  PTWOP_TRY(const auto before, find_versioned(step.state, partition));
  const uint64_t to_ms = version ? step.ends_after(kSqlStagingMs) : 0;
  PTWOP_CHECK(step.move_end(partition, before ? before->expires_ms : 0, to_ms, version));
  return to_ms;
}

/// Applies byte ranges to pages, buffering one page at a time.
class PageWriter {
 public:
  PageWriter(State& state, std::string_view place) : state_(state), place_(place) {}

  /// Validates [[page, offset, bytes]…] for a database of `count` pages, and adds the number of
  /// pages touched to `pages`.
  static Result<void> check(BytesView ranges, uint64_t count, uint64_t& pages) {
    if (ranges.size() > kRangesBytesMax) return too_much();
    uint64_t last = 0;
    return each(ranges, [&](const SqlRange& range) -> Result<void> {
      const bool inside = range.page > 0 && range.page <= count && range.offset <= kSqlPageBytes &&
                          range.bytes.size() <= kSqlPageBytes - range.offset;
      if (!inside) return fail(Code::invalid_params, "a range lies outside the database's pages");
      if (std::exchange(last, range.page) != range.page && ++pages > kPagesTouchedMax)
        return too_much();
      return {};
    });
  }
  Result<void> put_all(BytesView ranges) {
    return each(ranges, [this](const SqlRange& range) { return put(range); });
  }
  Result<void> keep() {
    if (number_ == 0) return {};
    return state_.put(Space::index, page_row(place_, number_), std::move(page_));
  }

 private:
  static Error too_much() {
    return fail(Code::invalid_params, "the transaction changes too much data");
  }
  template <class Use>
  static Result<void> each(BytesView ranges, Use use) {
    CborReader in(ranges);
    for (size_t left = in.array(); in.ok() && left > 0; --left) {
      in.array(3);
      const uint64_t page = in.unsigned_integer(), offset = in.unsigned_integer();
      const BytesView bytes = in.bytes();
      if (page > UINT32_MAX || offset > UINT32_MAX) in.fail();
      if (!in.ok()) break;
      PTWOP_CHECK(use(SqlRange{static_cast<uint32_t>(page), static_cast<uint32_t>(offset), bytes}));
    }
    return in.finish("ranges");
  }
  Result<void> put(const SqlRange& range) {
    if (range.page != number_) {
      PTWOP_CHECK(keep());
      number_ = range.page;
      page_.resize(kSqlPageBytes);
      if (range.bytes.size() < kSqlPageBytes) {
        PTWOP_TRY(page_, sql_page(state_, place_, number_));
      }
    }
    page_.replace(range.offset, range.bytes.size(), range.bytes);
    return {};
  }

  State& state_;
  const std::string_view place_;
  uint32_t number_ = 0;
  Bytes page_;
};

class Sql final : public ConsensusType {
 public:
  std::string_view name() const override { return "sql"; }
  Features features() const override { return {Feature::consensus, Feature::tables}; }
  std::string_view word() const override { return kPages; }
  bool has_partitions() const override { return true; }
  std::string_view place_word() const override { return "partition"; }

  Result<CommandResult> decide(CommandStep& step, CborReader& in, bool& keep) const override {
    const std::string_view partition = in.text();
    const BytesView base = in.bytes(), id = in.bytes();
    const uint64_t part = in.unsigned_integer();
    const bool more = in.boolean();
    const uint64_t schema = in.unsigned_integer(), count = in.unsigned_integer();
    const bool moves = in.peek() == ipld::CborKind::text;
    const std::string_view from = moves ? in.text() : "";
    const BytesView ranges = moves ? BytesView("\x80") : in.item();
    in.item();  // skip `rows`
    if (!valid_key_size(partition) || id.size() != kSqlIdBytes || count > UINT32_MAX ||
        part >= kPartsMax ||
        (moves && (!from.starts_with(kSqlStaging) || partition.starts_with(kSqlStaging) ||
                   part > 0 || more)))
      in.fail();
    in.bytes();
    const std::string_view answer = in.text();
    PTWOP_CHECK(in.finish("transaction"));
    uint64_t pages = 0;
    PTWOP_CHECK(PageWriter::check(ranges, count, pages));
    PTWOP_TRY(const SqlHead before, sql_head(step.state, partition));
    CommandResult outcome{.held = before.id == base || PTWOP_MUTANT(any_base)};
    SqlHead now{Bytes(id), static_cast<uint32_t>(count), schema, before.place};
    if (moves && outcome.held) {
      PTWOP_TRY(const SqlHead source, sql_head(step.state, from));
      outcome.held = source.id == id;
      now.count = source.count;
      now.place = source.place;
    }
    keep = outcome.held && !more && !answer.empty();
    if (!outcome.held) return outcome;
    if (more) {
      PTWOP_CHECK(step.state.put(Space::index, part_row(partition, id, part), Bytes(ranges)));
      return outcome;
    }
    VersionedValue entry{.version = 0, .time_ms = step.at.wall_ms, .writer = step.at.writer};
    CborReader first(ranges);
    if (moves || part > 0 || first.array() > 0 || count != before.count ||
        schema != before.schema) {
      PTWOP_TRY(const auto parts, take_parts(step.state, partition, id));
      outcome.held = parts.size() == part;
      keep &= outcome.held;
      if (!outcome.held) return outcome;
      // A refusal here leaves the parts deleted. That cannot change, because all replicas
      // must agree on whether a later last part finds them.
      for (const Bytes& one : parts) PTWOP_CHECK(PageWriter::check(one, count, pages));
      PTWOP_TRY(entry.version, step.next_version());
      if (moves || now.count < before.count)
        outcome.freed_bytes = uint64_t{before.count - (moves ? 0 : now.count)} * kSqlPageBytes;
      if (moves) {
        PTWOP_CHECK(erase_all_pages(step.state, before.place));
        PTWOP_CHECK(reset_staging_expiry(step, from, 0));
        PTWOP_CHECK(step.state.erase(Space::state, from));
        PTWOP_CHECK(step.state.erase(Space::index, head_row(from)));
      }
      PageWriter page(step.state, now.place);
      for (const Bytes& one : parts) PTWOP_CHECK(page.put_all(one));
      PTWOP_CHECK(page.put_all(ranges));
      PTWOP_CHECK(page.keep());
      if (!moves && now.count < before.count) {
        if (now.count == 0) PTWOP_CHECK(erase_all_pages(step.state, now.place));
        if (now.count > 0) PTWOP_CHECK(erase_pages_after(step.state, now.place, now.count));
      }
      PTWOP_CHECK(put_head(step.state, partition, now));
      PTWOP_TRY(entry.expires_ms, reset_staging_expiry(step, partition, entry.version));
      const uint64_t bytes = uint64_t{now.count} * kSqlPageBytes;
      entry.value = CborWriter().map(1).key("bytes").unsigned_integer(bytes).take();
      PTWOP_CHECK(step.state.put(Space::state, partition, encode(entry)));
    }
    entry.value = CborWriter().array(2).bytes(id).text(answer).take();
    outcome.results.push_back(std::move(entry));
    return outcome;
  }

  Bytes about(CborReader in) const override {
    for (int item = 0; item < 9; ++item) in.item();
    return Bytes(in.bytes());
  }
  /// Deletes an expired staging partition. A large one takes several calls.
  Result<void> end(CommandStep& step, std::string_view partition, uint64_t) const override {
    PTWOP_CHECK(step.state.erase(Space::index, head_row(partition)));
    PTWOP_TRY(const size_t gone, erase_pages_after(step.state, partition, 0, kExpirePagesMax));
    if (gone == kExpirePagesMax) return {};
    PTWOP_CHECK(reset_staging_expiry(step, partition, 0));
    return step.state.erase(Space::state, partition);
  }
  void add_touched(const OpId&, BytesView op, std::vector<Touched>& touched) const override {
    CborReader in(op);
    in.array();
    if (in.text() != kPages) return;
    in.item();
    const Bytes partition(in.text());
    if (!in.ok() || partition.starts_with(kSqlReserved)) return;
    for (int item = 0; item < 7; ++item) in.item();
    const size_t rows = in.peek() == ipld::CborKind::array ? in.array() : SIZE_MAX;
    if (!in.ok() || rows > kSqlRowsMax) return touched.push_back({partition});
    for (size_t row = 0; row < rows; ++row) touched.push_back({partition, Bytes(in.item())});
  }
  Result<std::optional<VisibleValue>> show(const StateReader& state, BytesView partition,
                                           BytesView stored, uint64_t now_ms) const override {
    if (partition.starts_with(kSqlReserved)) return std::optional<VisibleValue>();
    return ConsensusType::show(state, partition, stored, now_ms);
  }
};

}  // namespace

const ConsensusType& sql_type() {
  static const Sql type;
  return type;
}

Bytes sql_pages_op(const SqlWrite& write) {
  CborWriter out;
  out.array(13).text(kPages).bytes(write.request).text(write.partition);
  out.bytes(write.base).bytes(write.id).unsigned_integer(write.part).boolean(write.more);
  out.unsigned_integer(write.schema).unsigned_integer(write.count);
  write.from.empty() ? out.array(write.ranges.size()) : out.text(write.from);
  for (const SqlRange& range : write.ranges)
    out.array(3).unsigned_integer(range.page).unsigned_integer(range.offset).bytes(range.bytes);
  write.rows ? out.array(write.rows->size()) : out.null();
  for (const Bytes& row : write.rows.value_or(std::vector<Bytes>())) out.raw(row);
  out.bytes(write.what).text(write.answer);
  return out.take();
}

Result<SqlHead> sql_head(const StateReader& state, std::string_view partition) {
  PTWOP_TRY(const auto stored, state.get(Space::index, head_row(partition)));
  if (!stored) return SqlHead{{}, 0, 0, std::string(partition)};
  if (stored->size() < kSqlIdBytes + 12) return corrupt_state("sql");
  const BytesView numbers = BytesView(*stored).substr(kSqlIdBytes), place = numbers.substr(12);
  return SqlHead{stored->substr(0, kSqlIdBytes), read_be32(numbers), read_be64(numbers.substr(4)),
                 std::string(place.empty() ? partition : place)};
}

Result<Bytes> sql_page(const StateReader& state, std::string_view place, uint32_t number) {
  PTWOP_TRY(auto stored, state.get(Space::index, page_row(place, number)));
  if (!stored) return Bytes(kSqlPageBytes, '\0');
  if (stored->size() != kSqlPageBytes) return corrupt_state("sql");
  return std::move(*stored);
}

}  // namespace ptwop::types
