#include "types/placement.h"

#include "base/mutant.h"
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
std::vector<list::PublicKey> read_voters(ipld::CborReader& in) {
  std::vector<list::PublicKey> out;
  size_t count = in.array();
  if (count > kVotersMax) in.fail();
  for (; in.ok() && count > 0; --count)
    if (const BytesView voter = in.bytes(list::PublicKey::kSize); in.ok())
      out.push_back(list::PublicKey::from(voter));
  return out;
}

void read_rest(ipld::CborReader& in, Placement& out) {
  out.voters = read_voters(in);
  out.bytes = in.unsigned_integer();
  out.kept = in.boolean();
  if (in.array() == 0) return;
  const BytesView to = in.bytes(list::PublicKey::kSize), from = in.bytes(list::PublicKey::kSize);
  if (in.ok()) out.move = {list::PublicKey::from(to), list::PublicKey::from(from)};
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
  const bool seven = in.array() == 7;
  if (!seven || in.text() != kPlace) return {};
  const std::string_view partition = in.text();
  return in.ok() ? partition : std::string_view();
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
  Result<void> damage;
  PTWOP_CHECK(state.scan(Space::index, after.empty() ? Bytes("v") : row_of(after) + '\0', "w",
                         false, [&](BytesView row, BytesView stored) {
                           const auto its = placement_from(stored);
                           if (!its) damage = its.error();
                           return damage && visit(row.substr(1), *its);
                         }));
  return damage;
}

}  // namespace ptwop::types
