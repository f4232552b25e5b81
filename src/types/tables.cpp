#include "types/tables.h"

#include "types/doc.h"

namespace ptwop::types {
namespace {

class Tables final : public CrdtType {
 public:
  std::string_view name() const override { return "tables"; }
  std::string_view noun() const override { return "sql"; }
  Features features() const override { return {Feature::tables}; }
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
    if (!row_exists(row)) return std::optional<VisibleValue>();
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
};

}  // namespace

const CrdtType& tables_type() {
  static const Tables type;
  return type;
}

}  // namespace ptwop::types
