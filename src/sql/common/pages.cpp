#include "sql/common/pages.h"

#include "types/placement.h"

namespace ptwop::sqldb {
namespace {

constexpr std::string_view kMain = "main";

/// Whether the partition belongs to the channel's own Raft group, as "main" and the daemon's
/// reserved partitions do.
bool is_main(const std::string& partition) {
  return partition == kMain || partition.starts_with(types::kSqlReserved);
}

}  // namespace

engine::GroupRef group_of(const engine::ChannelRef& channel, const std::string& partition) {
  return {channel->address, is_main(partition) ? std::string() : partition};
}

Result<uint32_t> state_number_of(const engine::StoreReader& store, uint32_t channel,
                                 const std::string& partition) {
  PTWOP_CHECK(engine::check_joined(store, channel));
  const bool main = is_main(partition);
  PTWOP_TRY(const auto number, engine::partition_number(store, channel, main ? "" : partition));
  return number.value_or(main ? channel : 0);
}

Result<std::vector<std::string>> local_partitions(const engine::StoreReader& store,
                                                  uint32_t channel) {
  PTWOP_TRY(std::vector<std::string> out, engine::partitions_held(store, channel));
  PTWOP_TRY(const uint32_t rows, state_number_of(store, channel, std::string(kMain)));
  PTWOP_TRY(const types::SqlHead main, types::sql_head(engine::StateView(store, rows), kMain));
  if (!main.id.empty()) out.emplace_back(kMain);
  std::ranges::sort(out);
  return out;
}

Result<std::vector<std::string>> remote_partitions(const engine::StoreReader& store,
                                                   uint32_t channel) {
  // Sorted, because the names are keys of the store.
  PTWOP_TRY(const std::vector<std::string> held, engine::partitions_held(store, channel));
  PTWOP_TRY(const uint32_t rows, state_number_of(store, channel, std::string(kMain)));
  std::vector<std::string> out;
  PTWOP_CHECK(types::each_placement(engine::StateView(store, rows), "",
                                    [&](std::string_view name, const types::Placement&) {
                                      if (!std::ranges::binary_search(held, name))
                                        out.emplace_back(name);
                                      return true;
                                    }));
  return out;
}

Result<std::shared_ptr<const StoredPages>> stored_pages(
    std::shared_ptr<const engine::StoreReader> store, uint32_t channel, std::string partition) {
  auto pages = std::make_shared<StoredPages>(std::move(store), channel, std::move(partition));
  PTWOP_CHECK(pages->open());
  return std::shared_ptr<const StoredPages>(std::move(pages));
}

}  // namespace ptwop::sqldb
