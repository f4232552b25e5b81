#include "types/tables.h"

#include "ipld/dag_cbor.h"
#include "types/doc.h"

namespace ptwop::types {
namespace {

class Tables final : public DocumentType {
 public:
  explicit Tables(bool is_own) : is_own_(is_own) {}

  std::string_view name() const override { return "tables"; }
  std::string_view manifest_name() const override { return is_own_ ? "own_tables" : name(); }
  std::string_view noun() const override { return "sql"; }
  Features features() const override {
    return is_own_ ? Features{Feature::tables, Feature::own_schema} : Features{Feature::tables};
  }
  std::string_view place_word() const override { return "partition"; }
  std::span<const Form> forms() const override {
    static constexpr Form kForms[] = {{"put", {Item::key, Item::object}},
                                      {"patch", {Item::key, Item::patch, Item::upon}},
                                      {"over", {Item::key}}};
    return kForms;
  }

  Result<std::optional<VisibleValue>> show(const StateReader& state, BytesView id, BytesView stored,
                                           uint64_t now_ms) const override {
    PTWOP_TRY(const DocRow row, doc_row_from(stored));
    if (!has_put(row)) {
      PTWOP_TRY(const auto object, row_object(state, id, row, is_own_));
      if (!object) return std::optional<VisibleValue>();
    }
    return DocumentType::show(state, id, stored, now_ms);
  }

 private:
  const bool is_own_;
};

}  // namespace

const CrdtType& tables_type() {
  static const Tables type(false);
  return type;
}

const CrdtType& own_tables_type() {
  static const Tables type(true);
  return type;
}

bool is_seed(std::string_view name, BytesView values) {
  ipld::CborReader in(values);
  return name.starts_with(kWeakPrefix) && in.map() > 0 && in.try_key(kWeakPrefix);
}

std::string_view first_seed(BytesView object) {
  ipld::CborReader in(object);
  for (size_t left = in.map(); left > 0 && in.ok(); --left) {
    const std::string_view name = in.key();
    if (is_seed(name, in.item())) return name;
  }
  return {};
}

Result<std::optional<Bytes>> row_object(const StateReader& state, std::string_view id,
                                        const DocRow& row, bool has_seeds) {
  if (!has_put(row) && !(has_seeds && row.there())) return std::optional<Bytes>();
  PTWOP_TRY(Bytes object, Document::value(state, id, row));
  const bool exists = has_put(row) || !first_seed(object).empty();
  return exists ? std::optional(std::move(object)) : std::nullopt;
}

}  // namespace ptwop::types
