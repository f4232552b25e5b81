#include "access/quotes.h"

#include <algorithm>

#include "access/again.h"

namespace ptwop::access {
namespace {

/// Returns no operations if the node is void.
std::vector<ControlOp> ops_of(const list::Node& control) {
  const auto encoded = unframe_ops(control.body);
  if (!encoded) return {};
  auto ops = read_controls(*encoded);
  return ops ? std::move(*ops) : std::vector<ControlOp>();
}

bool is_quotable(const ControlOp& op) {
  return std::holds_alternative<EpochOp>(op) || new_admin_in(op);
}

void add_quotable(const list::Node& control, std::vector<list::Node>& out) {
  const std::vector<ControlOp> ops = ops_of(control);
  if (std::ranges::any_of(ops, is_quotable)) out.push_back(control);
  for (const ControlOp& op : ops)
    if (const auto* quote = std::get_if<QuoteOp>(&op))
      if (auto quoted = read_quotable(quote->block)) out.push_back(std::move(quoted->node));
}

}  // namespace

const PublicKey* new_admin_in(const ControlOp& op) {
  if (const auto* succeed = std::get_if<SucceedOp>(&op)) return &succeed->id;
  const auto* grant = std::get_if<GrantOp>(&op);
  return grant && grant->role == Role::admin ? &grant->id : nullptr;
}

std::optional<Quotable> read_quotable(BytesView block) {
  auto node = list::decode(block);
  if (!node || !node->list.control ||
      !verify(node->list.writer, "node", list::encode_unsigned(*node), node->signature))
    return std::nullopt;
  std::vector<ControlOp> ops = ops_of(*node);
  if (std::ranges::none_of(ops, is_quotable)) return std::nullopt;
  return Quotable{std::move(*node), std::move(ops)};
}

std::vector<list::Node> quotable_in(const list::Node& control) {
  std::vector<list::Node> out;
  add_quotable(control, out);
  if (const auto ops = unframe_ops(control.body))
    if (const auto repeated = read_again(control, *ops))
      for (const Repeated& inner : *repeated) add_quotable(inner.node, out);
  return out;
}

}  // namespace ptwop::access
