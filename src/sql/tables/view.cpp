#include "sql/tables/view.h"

namespace ptwop::tables {

Result<View> View::open(Store store, engine::ChannelRef channel,
                        std::shared_ptr<SchemaCache> schemas) {
  using engine::Table;
  View view;
  PTWOP_CHECK(engine::check_joined(*store, channel->number));
  PTWOP_TRY(const auto head, store->get(Table::index, engine::derived_head_key(channel->number)));
  PTWOP_TRY(view.head_, engine::decode_derived_head(head));
  PTWOP_TRY(const auto end, store->get(Table::index, engine::journal_end_key(channel->number)));
  PTWOP_TRY(view.journal_end_, engine::decode_journal_end(end));
  view.pages_ = view.documents_ = std::move(store);
  view.channel_ = std::move(channel);
  view.schemas_ = std::move(schemas);
  return view;
}

Result<Bytes> View::page(uint32_t number) const {
  PTWOP_TRY(auto page,
            pages_->get(engine::Table::index, engine::derived_page_key(channel_->number, number)));
  return page ? std::move(*page) : Bytes(sql::kPageBytes, '\0');
}

}  // namespace ptwop::tables
