#include "types/placement.h"

#include "base/mutant.h"
#include "list/node.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

constexpr size_t kVotersMax = 99;

// Adds one kind of row to Space::index (see consensus_type.cpp for the others):
//   'v' partition → [made, version, [voter…], bytes, kept, move]
Bytes row_of(std::string_view partition) { return 'v' + Bytes(partition); }

/// Writes the trailing fields that the operation and the stored row have in common.
void write_rest(ipld::CborWriter& out, const Placement& its) {
  out.array(its.voters.size());
  for (const list::PublicKey& voter : its.voters) out.bytes(voter.view());
  out.unsigned_integer(its.bytes).boolean(its.kept).array(its.move ? 2 : 0);
  if (its.move) out.bytes(its.move->to.view()).bytes(its.move->from.view());
}

void read_rest(ipld::CborReader& in, Placement& out) {
  const auto read_voter = list::read_octets<list::PublicKey>;
  out.voters = in.array_of(kVotersMax, read_voter);
  out.bytes = in.unsigned_integer();
  out.kept = in.boolean();
  if (in.array() > 0) out.move = Placement::Move{read_voter(in), read_voter(in)};
}

Result<Placement> placement_from(BytesView stored) {
  ipld::CborReader in(stored);
  in.array(6);
  Placement out;
  out.made = in.unsigned_integer();
  out.version = in.unsigned_integer();
  read_rest(in, out);
  return in.ok() && in.at_end() ? Result<Placement>(std::move(out)) : corrupt_state("placement");
}

}  // namespace

Bytes placement_op(std::string_view partition, const Placement& now) {
  ipld::CborWriter out;
  out.array(7).text(kPlace).text(partition).unsigned_integer(now.version);
  write_rest(out, now);
  return out.take();
}

std::string_view placement_in(BytesView op) {
  ipld::CborReader in(op);
  return in.array() == 7 && in.text() == kPlace ? in.text() : std::string_view();
}

Result<CommandResult> place(CommandStep& step, ipld::CborReader& in) {
  const std::string_view partition = in.text();
  Placement next;
  next.version = in.unsigned_integer();
  read_rest(in, next);
  if (!valid_key_size(partition) || (next.voters.empty() && next.version == 0)) in.fail();
  PTWOP_CHECK(in.finish("placement"));
  PTWOP_TRY(const auto before, placement(step.state, partition));
  CommandResult outcome;
  outcome.held = next.version == (before ? before->version : 0);
  if (!outcome.held) return outcome;
  PTWOP_TRY(const uint64_t now, step.next_version());
  outcome.results.push_back({.version = now});
  if (next.voters.empty()) {
    PTWOP_CHECK(step.state.erase(Space::index, row_of(partition)));
    return outcome;
  }
  const uint64_t made = before ? before->made : now;
  ipld::CborWriter row;
  row.array(6).unsigned_integer(PTWOP_MUTANT(place_without_epoch) ? 1 : made);
  row.unsigned_integer(now);
  write_rest(row, next);
  PTWOP_CHECK(step.state.put(Space::index, row_of(partition), row.take()));
  return outcome;
}

Result<std::optional<Placement>> placement(const StateReader& state, std::string_view partition) {
  PTWOP_TRY(const auto stored, state.get(Space::index, row_of(partition)));
  if (!stored) return std::optional<Placement>();
  PTWOP_TRY(auto out, placement_from(*stored));
  return std::optional(std::move(out));
}

Result<void> each_placement(
    const StateReader& state, std::string_view after,
    const std::function<bool(std::string_view partition, const Placement&)>& visit) {
  const KeyRange range{after.empty() ? Bytes("v") : row_of(after) + '\0', "w"};
  const auto visit_row = [&](BytesView row, BytesView stored) -> Result<bool> {
    PTWOP_TRY(const Placement its, placement_from(stored));
    return visit(row.substr(1), its);
  };
  return try_scan(state, Space::index, range, false, visit_row);
}

}  // namespace ptwop::types
