#include "types/tables.h"

#include "ipld/dag_cbor.h"
#include "types/doc.h"

namespace ptwop::types {
namespace {

class Tables final : public CrdtType {
 public:
  explicit Tables(bool is_own) : is_own_(is_own) {}

  std::string_view name() const override { return "tables"; }
  std::string_view manifest_name() const override { return is_own_ ? "own_tables" : name(); }
  std::string_view noun() const override { return "sql"; }
  Features features() const override {
    return is_own_ ? Features{Feature::tables, Feature::own_schema} : Features{Feature::tables};
  }
  std::string_view place_word() const override { return "partition"; }
  bool is_lww() const override { return true; }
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
    return doc_.show(state, id, stored, now_ms);
  }

  uint64_t gone_ms(BytesView stored) const override { return doc_.gone_ms(stored); }
  Result<void> apply(State& state, const OpContext& at, BytesView bytes) const override {
    PTWOP_TRY(const Operation op, read(bytes));
    PTWOP_TRY(Document document, Document::open(state, op.key));
    document.skip_indexes();
    return document.apply(at, op);
  }
  Result<void> undo(State& state, const OpContext& at, BytesView op,
                    const NodeSource& source) const override {
    return doc_.undo(state, at, op, source);
  }
  Result<bool> unfinished(const StateReader& state) const override {
    return doc_.unfinished(state);
  }
  Result<void> finish(State& state, const NodeSource& source) const override {
    return doc_.finish(state, source);
  }
  Result<void> finish_row(State& state, const NodeSource& source, BytesView id) const override {
    return doc_.finish_row(state, source, id);
  }
  Result<bool> row_as_of(const StateReader& now, const NodeSource& source, std::string_view id,
                         uint64_t time_ms, State& then) const override {
    return doc_.row_as_of(now, source, id, time_ms, then);
  }
  std::unique_ptr<Judge> make_judge(const StateReader& state, const NodeSource& source,
                                    const RetentionWindow& window,
                                    const list::At& end) const override {
    return doc_.make_judge(state, source, window, end);
  }
  Result<Fingerprint> fingerprint(const StateReader& state, BytesView id,
                                  uint64_t now_ms) const override {
    return doc_.fingerprint(state, id, now_ms);
  }
  Result<Cover> cover(const StateReader& state, const OpId& id, const Operation& op, uint64_t floor,
                      BytesView rest) const override {
    return doc_.cover(state, id, op, floor, rest);
  }
  std::optional<BytesView> past_prefix() const override { return doc_.past_prefix(); }
  Result<uint64_t> stamp(const StateReader& state, const OpId& id, BytesView op,
                         uint64_t unseen) const override {
    return doc_.stamp(state, id, op, unseen);
  }

 private:
  const CrdtType& doc_ = doc_type();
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

std::string_view first_seed(BytesView object) {
  ipld::CborReader in(object);
  for (size_t left = in.map(); left > 0 && in.ok(); --left) {
    const std::string_view name = in.key();
    ipld::CborReader values(in.item());
    if (name.starts_with(kWeakPrefix) && values.map() > 0 && values.try_key(kWeakPrefix))
      return name;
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
