#include "engine/blocks/archive.h"

#include <algorithm>

#include "engine/common/records.h"
#include "engine/lists/again.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

class Archive {
 public:
  Archive(const StateStore& store, const ChannelView& channel, const ArchiveOf& of,
          const std::function<Result<void>(BytesView block)>& take)
      : store_(store), channel_(channel), of_(of), take_(take) {}

  Result<ArchiveDone> read() {
    PTWOP_TRY(const auto record, read_channel_record(store_, channel_.number, channel_.name));
    if (record.manifest.empty())
      return fail(Code::no_manifest, "the channel's manifest has not arrived yet: try again");
    PTWOP_TRY(const auto lists, read_lists(store_, channel_.number));
    if (of_.only && !lists.contains(*of_.only))
      return fail(Code::not_found, "this replica has no list {} in the channel: see channel.info",
                  hex(of_.only->view()));
    PTWOP_CHECK(take_(record.manifest));
    for (const bool control : {true, false})
      for (const auto& [id, list] : lists)
        if (list.name.control == control && (control || !of_.only || *of_.only == id))
          PTWOP_CHECK(read_list(id, list));
    PTWOP_CHECK(read_orphans());
    const Bytes cut_off =
        meta_key(Meta::cut_off, channel_.number, of_.only ? of_.only->view() : BytesView());
    PTWOP_CHECK(each_row(store_, Table::meta, cut_off, [this](BytesView, BytesView item) {
      ++done_.nodes;
      return take_(wrap_orphan(item));
    }));
    return done_;
  }

 private:
  Result<void> read_list(const list::ListId& id, const ListRecord& list) {
    const auto since = of_.since.find(id);
    uint64_t next =
        1 + std::max(list.compacted.number, since == of_.since.end() ? 0 : since->second.number);
    const uint64_t first = next;
    while (next <= list.held.number) {
      std::vector<Bytes> piece;
      size_t bytes = 0;
      const auto collect = [&](BytesView key, BytesView block) {
        if (key != node_key(channel_.number, id, next + piece.size())) return false;
        bytes += piece.emplace_back(block).size();
        return bytes < kPieceBytes;
      };
      PTWOP_CHECK(store_.scan(Table::nodes, node_key(channel_.number, id, next),
                              node_key(channel_.number, id, list.held.number + 1), false, collect));
      if (piece.empty()) return fail_for_missing(id, next);
      for (const Bytes& block : piece) PTWOP_CHECK(take_(block));
      next += piece.size();
      done_.nodes += piece.size();
    }
    if (next > first) ++done_.lists;
    if (!list.cut) return {};
    // The fork's other node, so that whoever reads this knows of it too.
    PTWOP_TRY(const auto other,
              store_.get(Table::meta, meta_key(Meta::fork, channel_.number, id.view())));
    if (!other) return {};
    ++done_.nodes;
    return take_(*other);
  }

  /// Returns the error for a node that is not in the store. It may have been erased meanwhile.
  Result<void> fail_for_missing(const list::ListId& id, uint64_t number) const {
    PTWOP_TRY(const auto lists, read_lists(store_, channel_.number));
    PTWOP_TRY(const auto record, store_.get(Table::meta, meta_key(Meta::channel, channel_.number)));
    if (!record) return channel_left(channel_.name);
    const auto now = lists.find(id);
    if (now == lists.end() || number <= now->second.compacted.number ||
        number > now->second.held.number)
      return fail(
          Code::overloaded,
          "A list was compacted or cut during the export. Nothing was exported. Try again.");
    return fail(Code::corrupt,
                "Batch {} of list {} is missing from the store. Nothing was exported. Run channel "
                "verify with --repair.",
                number, hex(id.view()));
  }

  Result<void> read_orphans() {
    PTWOP_TRY(const auto keys, Again::orphan_keys(store_, channel_.number));
    const Bytes prefix =
        meta_key(Meta::copy, channel_.number, of_.only ? of_.only->view() : BytesView());
    for (const Bytes& key : keys) {
      PTWOP_TRY(const auto block, store_.get(Table::meta, key));
      if (!block || !key.starts_with(prefix)) continue;
      ++done_.nodes;
      PTWOP_CHECK(take_(wrap_orphan(*block)));
    }
    return {};
  }

  const StateStore& store_;
  const ChannelView& channel_;
  const ArchiveOf& of_;
  const std::function<Result<void>(BytesView block)>& take_;
  ArchiveDone done_;
};

}  // namespace

Bytes wrap_orphan(BytesView block) {
  return ipld::CborWriter().array(2).text("kept").bytes(block).take();
}

std::optional<BytesView> unwrap_orphan(BytesView wrapped) {
  ipld::CborReader in(wrapped);
  in.array(2);
  if (in.text() != "kept") return std::nullopt;
  const BytesView block = in.bytes();
  return in.ok() && in.at_end() ? std::optional(block) : std::nullopt;
}

Result<ArchiveDone> read_archive(const StateStore& store, const ChannelView& channel,
                                 const ArchiveOf& of,
                                 const std::function<Result<void>(BytesView block)>& take) {
  return Archive(store, channel, of, take).read();
}

}  // namespace ptwop::engine
