#include "types/raft.h"

#include <algorithm>
#include <set>

#include "base/limits.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

using ipld::CborReader;
using ipld::CborWriter;

constexpr std::string_view kTxn = "txn", kRaftPut = "put", kRaftDel = "del", kRaftGet = "get";

void write_steps(CborWriter& out, const std::vector<RaftStep>& steps) {
  out.array(steps.size());
  for (const RaftStep& step : steps) {
    if (step.kind == RaftStep::Kind::put) {
      out.array(step.ttl_ms ? 4 : 3).text(kRaftPut).text(step.key).raw(step.value);
      if (step.ttl_ms) out.unsigned_integer(step.ttl_ms);
    } else {
      out.array(2).text(step.kind == RaftStep::Kind::del ? kRaftDel : kRaftGet).text(step.key);
    }
  }
}

RaftStep read_step(CborReader& in) {
  RaftStep step;
  const size_t items = in.array();
  const std::string_view word = in.text();
  step.key = read_key_text(in);
  if (word == kRaftPut && (items == 3 || items == 4)) {
    step.kind = RaftStep::Kind::put;
    step.value = Bytes(in.item());
    if (step.value.size() > limits::kValueBytesMax) in.fail();
    if (items == 4) step.ttl_ms = in.unsigned_integer();
  } else if (word == kRaftDel && items == 2) {
    step.kind = RaftStep::Kind::del;
  } else if (word != kRaftGet || items != 2) {
    in.fail();
  }
  return step;
}

std::vector<RaftStep> read_steps(CborReader& in) { return in.array_of(kRaftStepsMax, read_step); }

/// Checks the response size before anything is written. A `get` may return a value that an
/// earlier step of the same transaction puts.
Result<void> answer_fits(const StateReader& state, const std::vector<RaftStep>& steps) {
  size_t bytes = 0;
  for (size_t i = 0; i < steps.size() && bytes <= limits::kPageBytesMax; ++i) {
    if (steps[i].kind != RaftStep::Kind::get) continue;
    const auto put = std::find_if(
        steps.rend() - static_cast<ptrdiff_t>(i), steps.rend(), [&](const RaftStep& before) {
          return before.kind != RaftStep::Kind::get && before.key == steps[i].key;
        });
    if (put != steps.rend()) {
      bytes += put->value.size();
    } else {
      PTWOP_TRY(const auto entry, raft_get(state, steps[i].key));
      if (entry) bytes += entry->value.size();
    }
  }
  if (bytes <= limits::kPageBytesMax) return {};
  return fail(Code::too_large,
              "the transaction would return more than 1 MiB: nothing was written; read fewer keys");
}

class Raft final : public ConsensusType {
 public:
  std::string_view name() const override { return "raft"; }
  Features features() const override { return {Feature::consensus, Feature::keys}; }
  std::string_view word() const override { return kTxn; }
  Result<CommandResult> decide(CommandStep& command, CborReader& in, bool& keep) const override {
    std::set<std::pair<std::string, uint64_t>> conditions;
    const size_t count = in.array_up_to(kRaftStepsMax);
    for (size_t i = 0; in.ok() && i < count; ++i) {
      in.array(2);
      const std::string_view key = read_key_text(in);
      conditions.emplace(key, in.unsigned_integer());
    }
    const auto then = read_steps(in), otherwise = read_steps(in);
    PTWOP_CHECK(in.finish("transaction"));
    const auto writes = [](const RaftStep& step) { return step.kind != RaftStep::Kind::get; };
    keep = std::ranges::any_of(then, writes) || std::ranges::any_of(otherwise, writes);
    CommandResult outcome{.held = true};
    // Each condition reads a whole value, so no key is read more than twice.
    for (const auto& [key, version] : conditions) {
      PTWOP_TRY(const auto entry, raft_get(command.state, key));
      outcome.held = (entry ? entry->version : 0) == version;
      if (!outcome.held) break;
    }
    const auto& steps = outcome.held ? then : otherwise;
    PTWOP_CHECK(answer_fits(command.state, steps));
    uint64_t version = 0;  // all writes of a transaction share it
    for (const RaftStep& step : steps) {
      PTWOP_TRY(auto before, raft_get(command.state, step.key));
      if (step.kind == RaftStep::Kind::get) {
        outcome.results.push_back(before ? std::move(*before) : VersionedValue{});
        continue;
      }
      if (version == 0 && (before || step.kind == RaftStep::Kind::put)) {
        PTWOP_TRY(version, command.next_version());
      }
      if (before) PTWOP_CHECK(command.move_end(step.key, before->expires_ms, 0, 0));
      VersionedValue now{version, command.at.wall_ms, command.at.writer, 0, step.value};
      if (step.kind == RaftStep::Kind::put) {
        if (step.ttl_ms) now.expires_ms = command.ends_after(step.ttl_ms);
        PTWOP_CHECK(command.move_end(step.key, 0, now.expires_ms, version));
        PTWOP_CHECK(command.state.put(Space::state, step.key, encode(now)));
      } else if (before) {
        PTWOP_CHECK(command.state.erase(Space::state, step.key));
      } else {
        now.version = 0;
      }
      now.value.clear();
      outcome.results.push_back(std::move(now));
    }
    return outcome;
  }
  Bytes about(CborReader in) const override {
    Bytes all;
    in.item();
    for (int branch = 0; branch < 2; ++branch)
      for (const RaftStep& step : read_steps(in))
        all += static_cast<char>(step.kind) + step.key + '\0';
    return all;
  }
  BytesView contents(BytesView op) const override { return op; }
  Result<void> end(CommandStep& step, std::string_view key, uint64_t at_ms) const override {
    PTWOP_CHECK(step.move_end(key, at_ms, 0, 0));
    return step.state.erase(Space::state, key);
  }
  void add_touched(const OpId&, BytesView op, std::vector<Touched>& touched) const override {
    CborReader in(op);
    in.array();
    const std::string_view word = in.text();
    if (word == "expire") {
      for (size_t count = in.array(); in.ok() && count > 0; --count) {
        in.array(3);
        const bool key = in.unsigned_integer() == 0;
        const std::string_view name = in.text();
        in.unsigned_integer();
        if (key) touched.push_back({Bytes(name)});
      }
    } else if (word == kTxn) {
      in.bytes();
      in.item();
      for (int branch = 0; branch < 2; ++branch)
        for (const RaftStep& step : read_steps(in))
          if (step.kind != RaftStep::Kind::get) touched.push_back({step.key});
    }
  }
};

}  // namespace

const ConsensusType& raft_type() {
  static const Raft type;
  return type;
}

Bytes raft_txn_op(BytesView request, const RaftTxn& txn) {
  CborWriter out;
  out.array(5).text(kTxn).bytes(request).array(txn.conditions.size());
  for (const auto& [key, version] : txn.conditions)
    out.array(2).text(key).unsigned_integer(version);
  write_steps(out, txn.then);
  write_steps(out, txn.otherwise);
  return out.take();
}

Result<RaftPage> raft_list(const StateReader& state, std::string_view prefix,
                           const std::optional<std::string>& after, size_t limit, bool reverse) {
  RaftPage page;
  size_t bytes = 0;
  const auto add = [&](BytesView key, BytesView stored) -> Result<bool> {
    auto entry = versioned_value_from(stored);
    if (!entry) return corrupt_state("raft");
    page.more = page_full(page.entries.size(), limit, bytes += entry->value.size());
    if (!page.more) page.entries.emplace_back(key, std::move(*entry));
    return !page.more;
  };
  PTWOP_CHECK(try_scan(state, Space::state, page_range(prefix, after, reverse), reverse, add));
  return page;
}

}  // namespace ptwop::types
