#include "access/epoch_nodes.h"

#include "access/again.h"

namespace ptwop::access {
namespace {

/// Returns no operations if the node is void.
std::vector<ControlOp> ops_of(const list::Node& control) {
  const auto encoded = unframe_ops(control.body);
  if (!encoded) return {};
  std::vector<ControlOp> ops;
  for (const Bytes& bytes : *encoded) {
    auto op = read_control(bytes);
    if (!op) return {};
    ops.push_back(std::move(*op));
  }
  return ops;
}

void add_epoch_nodes(const list::Node& control, std::vector<list::Node>& out) {
  const std::vector<ControlOp> ops = ops_of(control);
  if (std::ranges::any_of(ops, [](const auto& op) { return std::holds_alternative<EpochOp>(op); }))
    out.push_back(control);
  for (const ControlOp& op : ops)
    if (const auto* quote = std::get_if<QuoteOp>(&op))
      if (auto quoted = read_epoch_node(quote->block)) out.push_back(std::move(quoted->node));
}

}  // namespace

std::optional<EpochNode> read_epoch_node(BytesView block) {
  auto node = list::decode(block);
  if (!node || !node->list.control ||
      !verify(node->list.writer, "node", list::encode_unsigned(*node), node->signature))
    return std::nullopt;
  std::vector<ControlOp> ops = ops_of(*node);
  for (size_t index = 0; index < ops.size(); ++index)
    if (auto* epoch = std::get_if<EpochOp>(&ops[index]))
      return EpochNode{std::move(*node), index, std::move(*epoch)};
  return std::nullopt;
}

std::vector<list::Node> epoch_nodes_in(const list::Node& control) {
  std::vector<list::Node> out;
  add_epoch_nodes(control, out);
  if (const auto ops = unframe_ops(control.body))
    if (const auto repeated = read_again(control, *ops))
      for (const Repeated& inner : *repeated) add_epoch_nodes(inner.node, out);
  return out;
}

}  // namespace ptwop::access
