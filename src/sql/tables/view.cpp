#include "sql/tables/view.h"

#include "engine/common/meta_rows.h"
#include "types/keys.h"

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

Result<std::shared_ptr<const Schema>> View::schema() const {
  if (!channel_->has(types::Feature::own_schema)) return schemas_->get(state());
  const Bytes key = engine::meta_key(engine::Meta::own_schema, channel_->number);
  PTWOP_TRY(auto record, documents_->get(engine::Table::meta, key));
  return schemas_->get_own(std::move(record).value_or(Bytes()));
}

Result<Notes> View::notes(BytesView prefix, size_t limit) const {
  Notes out;
  if (count() == 0 || !channel_->has(types::Feature::own_schema)) return out;
  const Bytes from = engine::derived_note_key(channel_->number, prefix);
  PTWOP_CHECK(pages_->scan(engine::Table::index, from, types::after_prefix(from), false,
                           [&](BytesView key, BytesView note) {
                             out.emplace_hint(out.end(), key.substr(from.size() - prefix.size()),
                                              note);
                             return out.size() < limit;
                           }));
  return out;
}

Result<Bytes> View::page(uint32_t number) const {
  PTWOP_TRY(auto page,
            pages_->get(engine::Table::index, engine::derived_page_key(channel_->number, number)));
  return page ? std::move(*page) : Bytes(sql::kPageBytes, '\0');
}

}  // namespace ptwop::tables
