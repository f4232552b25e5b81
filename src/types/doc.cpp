#include "types/doc.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "types/doc_ephemeral.h"
#include "types/doc_index.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

class Doc final : public DocumentType {
 public:
  std::string_view name() const override { return "doc"; }
  Features features() const override {
    return {Feature::keys, Feature::ids, Feature::documents, Feature::revert};
  }
  std::span<const Form> forms() const override {
    static constexpr Form kForms[] = {{"put", {Item::key, Item::object}},
                                      // With expiry.
                                      {"put", {Item::key, Item::object, Item::time_ms}},
                                      {"patch", {Item::key, Item::patch}},
                                      {"patch", {Item::key, Item::patch, Item::upon}},
                                      {"del", {Item::key}},
                                      {"over", {Item::key}},
                                      {"!hold", {Item::key, Item::object}},
                                      {"!hold", {Item::key, Item::object, Item::time_ms}},
                                      {"!free", {Item::key, Item::holder}}};
    return kForms;
  }
  const EphemeralRules* ephemeral_rules() const override { return &doc_ephemeral_rules(); }
};

DocEntry entry_of(std::string_view id, const Document::Row& row, Bytes value) {
  return {std::string(id),         std::move(value), row.shown_writer,
          row.shown.id.time >> 16, row.version(),    row.expires_ms};
}

/// Tracks one document through a batch of operations, to check its final size.
struct PendingDoc {
  enum class Now : uint8_t { as_stored, ours, deleted } now = Now::as_stored;
  uint64_t bytes = 0;             ///< Upper bound of the document's size.
  Bytes put;                      ///< The value that this batch put, if any.
  std::map<Path, Bytes> patched;  ///< Paths patched after that, for apply_paths().
};

void patch(PendingDoc& its, BytesView patch) {
  its.bytes += patch.size();
  each_patched_path(patch, [&](const Path& path, BytesView value) {
    const auto from = its.patched.lower_bound(path);
    const auto until = std::find_if(
        from, its.patched.end(), [&](const auto& place) { return !place.first.starts_with(path); });
    its.patched.erase(from, until);
    its.patched.emplace(path, value);
  });
}

/// Fails if the document would exceed the size limit, unless the write makes it smaller.
Result<void> check_size(const StateReader& state, std::string_view id, const PendingDoc& its) {
  if (its.bytes <= limits::kValueBytesMax) return {};
  Bytes before = its.put;
  if (its.now == PendingDoc::Now::as_stored) {
    PTWOP_TRY(const auto row, Document::row(state, id));
    if (row && row->there()) {
      PTWOP_TRY(before, Document::value(state, id, *row));
    }
  }
  std::vector<PatchedPlace> places;
  places.reserve(its.patched.size());
  for (const auto& [path, value] : its.patched) places.push_back({path, value});
  const size_t after = apply_paths(before, places).size();
  if (after <= limits::kValueBytesMax || after < before.size()) return {};
  return fail(Code::too_large,
              "The document would exceed 900 KiB; nothing was written. Make it smaller, or split "
              "it into several documents.");
}

}  // namespace

Result<void> DocumentType::apply(State& state, const OpContext& at, BytesView bytes) const {
  PTWOP_TRY(const Operation op, read(bytes));
  PTWOP_TRY(Document document, Document::open(state, op.key));
  if (!has_paths(*this)) document.skip_indexes();
  return document.apply(at, op);
}

Result<void> DocumentType::undo(State& state, const OpContext& at, BytesView bytes,
                                const NodeSource& source) const {
  PTWOP_TRY(const Operation op, read(bytes));
  PTWOP_TRY(Document document, Document::open(state, op.key));
  return document.undo(at, op, source);
}

Result<std::optional<VisibleValue>> DocumentType::show(const StateReader& state, BytesView id,
                                                       BytesView stored, uint64_t now_ms) const {
  PTWOP_TRY(const auto row, doc_row_from(stored));
  if (!row.live(now_ms)) return std::optional<VisibleValue>();
  PTWOP_TRY(Bytes value, Document::value(state, id, row));
  return std::optional(VisibleValue{std::move(value), row.shown_writer, row.shown.id.time >> 16,
                                    row.expires_ms, row.holds && !row.holds->holders.empty()});
}

// A stamp is never earlier than its operation's time. So if the last operation's stamp is not
// after `time_ms`, the document has not changed since then.
Result<bool> DocumentType::row_as_of(const StateReader& now, const NodeSource& source,
                                     std::string_view id, uint64_t time_ms, State& then) const {
  PTWOP_TRY(const auto row, Document::row(now, id));
  if (!row || row->last.stamp >> 16 <= time_ms) return false;
  std::vector<std::pair<Rank, DocWord>> all;  // newest first, back to the last `over`
  PTWOP_CHECK(Document::operations(now, id, *row, {}, [&](const Rank& rank, DocWord word) {
    if (written_ms(rank) > time_ms) return true;
    all.push_back({rank, word});
    return word != DocWord::over;
  }));
  const bool held = std::ranges::any_of(
      all, [](const auto& one) { return one.second >= DocWord::hold; });  // if so, replay all
  const auto put = std::ranges::find(all, DocWord::put, &std::pair<Rank, DocWord>::second);
  if (!held && put != all.end())
    all.erase(put + 1, all.end() - (all.back().second == DocWord::over));
  for (const auto& [rank, word] : all | std::views::reverse) {
    PTWOP_TRY(const SourceNode node, source.node(rank.id));
    PTWOP_TRY(const Bytes op, source.operation(rank.id));
    PTWOP_CHECK(apply(then, {rank.id, node.writer}, op));
  }
  return true;
}

Result<Fingerprint> DocumentType::fingerprint(const StateReader& state, BytesView id,
                                              uint64_t now_ms) const {
  PTWOP_TRY(const auto row, Document::row(state, id));
  if (!row) return Fingerprint{};
  Fingerprint out;
  if (!row->live(now_ms)) {
    out.expired_ms = row->expiry_ms();
    out.hidden_stamp =
        std::max({row->del.stamp, row->over.stamp, out.expired_ms ? row->root.stamp : 0});
    return out;
  }
  append_be64(out.visible, row->version());
  append_be64(out.visible, row->expires_ms);
  if (row->holds)
    for (const list::PublicKey& holder : row->holds->holders) out.visible += holder.view();
  return out;
}

Result<uint64_t> DocumentType::stamp(const StateReader& state, const OpId& id, BytesView bytes,
                                     uint64_t unseen) const {
  PTWOP_TRY(const Operation op, read(bytes));
  PTWOP_TRY(const auto row, Document::row(state, op.key));
  const Rank least{unseen, {.time = UINT64_MAX}};
  PTWOP_TRY(const uint64_t stamp, stamp_above(row ? std::max(row->last, least) : least, id));
  // A purge needs a free stamp below a `del` (doc_judge.cpp).
  return stamp && stamp < UINT64_MAX && doc_word(op) == DocWord::del ? stamp + 1 : stamp;
}

const CrdtType& doc_type() {
  static const Doc type;
  return type;
}

Bytes doc_put_op(std::string_view id, BytesView object, std::optional<uint64_t> expires_ms,
                 bool held) {
  ipld::CborWriter out;
  out.array(expires_ms ? 4 : 3).text(held ? "!hold" : "put").text(id).raw(object);
  if (expires_ms) out.unsigned_integer(*expires_ms);
  return out.take();
}

Bytes doc_patch_op(std::string_view id, BytesView patch) {
  return ipld::CborWriter().array(3).text("patch").text(id).raw(patch).take();
}

Bytes doc_patch_op(std::string_view id, BytesView patch, uint64_t upon) {
  ipld::CborWriter out;
  return out.array(4).text("patch").text(id).raw(patch).unsigned_integer(upon).take();
}

Bytes doc_del_op(std::string_view id) {
  return ipld::CborWriter().array(2).text("del").text(id).take();
}

Bytes doc_over_op(std::string_view id) {
  return ipld::CborWriter().array(2).text("over").text(id).take();
}

Result<std::vector<Bytes>> doc_ops_upon(const StateReader& state, const std::vector<Bytes>& ops,
                                        uint64_t now_ms) {
  using Now = PendingDoc::Now;
  std::map<std::string_view, PendingDoc> changed;  // effect of the operations so far
  std::vector<Bytes> out;
  for (const Bytes& bytes : ops) {
    PTWOP_TRY(const Operation op, doc_type().read(bytes));
    PendingDoc& its = changed[op.key];
    if (op.word == "del") {
      its = {.now = Now::deleted};
      out.push_back(bytes);
      continue;
    }
    PTWOP_TRY(const auto row, Document::row(state, op.key));
    const bool live = row && row->live(now_ms);
    // Restarting a deleted or expired document takes an `over`. One that never existed or has
    // already ended needs none, unless its holder record must be cleared. A `del` without content
    // needs one too: the content was erased here, but other replicas may still have it.
    if (its.now == Now::deleted || (its.now == Now::as_stored && row && !live &&
                                    (row->shown != Rank{} || row->del != Rank{} || row->holds))) {
      out.push_back(doc_over_op(op.key));
      its = {.now = Now::ours};
    }
    const bool stored = its.now == Now::as_stored;
    if (op.word != "patch") {
      its = {.now = Now::ours, .bytes = op.value.size(), .put = Bytes(op.value)};
      out.push_back(bytes);
      continue;
    }
    if (stored && live && its.patched.empty()) its.bytes = row->bytes();
    patch(its, op.value);
    // If this batch already rewrote the document, the patch needs no `upon`: it then applies to the
    // earlier operations of the same node.
    out.push_back(stored ? doc_patch_op(op.key, op.value, row ? row->upon() : 0) : bytes);
  }
  for (const auto& [id, its] : changed) PTWOP_CHECK(check_size(state, id, its));
  return out;
}

Result<std::optional<DocEntry>> doc_get(const StateReader& state, std::string_view id,
                                        uint64_t now_ms) {
  for (;;) {
    PTWOP_TRY(const auto row, Document::row(state, id));
    if (!row || !row->live(now_ms)) return std::optional<DocEntry>();
    auto value = Document::value(state, id, *row);
    if (!row->has_value()) {  // a large document takes several reads: retry if it changed
      PTWOP_TRY(const auto after, Document::row(state, id));
      if (!after || after->last != row->last) continue;
    }
    if (!value) return value.error();
    return std::optional(entry_of(id, *row, std::move(*value)));
  }
}

Result<DocPage> doc_list(const StateReader& state, std::string_view prefix,
                         const std::optional<std::string>& after, size_t limit, bool reverse,
                         uint64_t now_ms) {
  DocPage page;
  size_t bytes = 0;
  std::vector<size_t> large;
  const auto add = [&](BytesView id, BytesView stored) -> Result<bool> {
    PTWOP_TRY(const DocRow row, doc_row_from(stored));
    if (!row.live(now_ms)) return true;
    page.more = page_full(page.entries.size(), limit, bytes += row.bytes());
    if (page.more) return false;
    if (!row.has_value()) large.push_back(page.entries.size());
    page.entries.push_back(entry_of(id, row, row.value));
    return true;
  };
  PTWOP_CHECK(try_scan(state, Space::state, page_range(prefix, after, reverse), reverse, add));
  for (size_t i = large.size(); i-- > 0;) {
    PTWOP_TRY(auto entry, doc_get(state, page.entries[large[i]].id, now_ms));
    if (entry)
      page.entries[large[i]] = std::move(*entry);
    else  // deleted or expired since the scan
      page.entries.erase(page.entries.begin() + static_cast<ptrdiff_t>(large[i]));
  }
  return page;
}

Result<std::optional<DocChanges>> doc_history(const StateReader& state, const NodeSource& source,
                                              std::string_view id,
                                              const std::optional<std::string>& after,
                                              size_t limit) {
  PTWOP_TRY(const auto row, Document::row(state, id));
  if (!row) return std::optional<DocChanges>();
  std::vector<std::pair<Rank, DocWord>> found;
  bool has_history = after.has_value();
  PTWOP_CHECK(Document::operations(state, id, *row, after ? rank_from(*after) : std::nullopt,
                                   [&](const Rank& rank, DocWord word) {
                                     if (is_tombstone(rank)) return true;
                                     has_history = true;
                                     if (word != DocWord::over) found.push_back({rank, word});
                                     return found.size() <= limit;
                                   }));
  if (!has_history) return std::optional<DocChanges>();
  DocChanges changes;
  size_t bytes = 0;
  for (auto [rank, word] : found) {
    if (word == DocWord::hold) word = DocWord::put;
    if (word == DocWord::free) word = DocWord::del;
    PTWOP_TRY(const SourceNode node, source.node(rank.id));
    PTWOP_TRY(const Bytes stored, source.operation(rank.id));
    PTWOP_TRY(const Operation op, doc_type().read(stored));
    changes.more = page_full(changes.entries.size(), limit, bytes += op.value.size());
    if (changes.more) break;
    changes.entries.push_back(
        {word, Bytes(op.value), node.writer, rank.id.time >> 16, rank_bytes(rank)});
  }
  return std::optional(std::move(changes));
}

}  // namespace ptwop::types
