#include "store/spare_ends.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include "base/boot_id.h"
#include "base/spare_file.h"

namespace ptwop::store {
namespace {

constexpr size_t kEndKeyBytes = engine::kNumberBytes + list::ListId::kSize;
constexpr size_t kSlotBytes = kEndKeyBytes + 8 + 4;
constexpr size_t kEndsHeaderBytes = 36;
const Bytes kClosedHeader(kEndsHeaderBytes, '\0');

Bytes open_header() {
  Bytes header = boot_id();
  header.resize(kEndsHeaderBytes, ' ');
  return header;
}

Bytes slot_of(Bytes key, uint64_t end) {
  append_be64(key, end);
  append_be32(key, static_cast<uint32_t>(::crc32_z(0, u8(key), key.size())));
  return key;
}

void note_end(engine::ListEnds& ends, BytesView key, BytesView record) {
  if (key.size() != 1 + kEndKeyBytes || !engine::is_meta(key, engine::Meta::list)) return;
  const auto list = engine::decode_list(record);
  ends[Bytes(key.substr(1))] = list ? list->countable() : 0;
}

}  // namespace

SpareEnds::~SpareEnds() {
  if (fd_ && ::fdatasync(fd_.get()) == 0) files::write_all(fd_.get(), kClosedHeader);
}

engine::ListEnds SpareEnds::changed_by(const engine::Changes& changes) {
  engine::ListEnds ends;
  for (const engine::Change& change : changes)
    if (change.table == engine::Table::meta) note_end(ends, change.key, change.value);
  return ends;
}

void SpareEnds::open(const engine::StoreReader& store) {
  std::optional<engine::ListEnds> ends(std::in_place);
  const auto scanned =
      engine::scan_meta(store, engine::Meta::list, [&](BytesView key, BytesView record) {
        note_end(*ends, key, record);
        return true;
      });
  if (!scanned) ends = read();
  if (!ends) return;
  const MutexLock lock(mutex_);
  Bytes file = open_header();
  for (const auto& [key, end] : *ends) {
    slots_.emplace(key, slots_.size());
    file += slot_of(key, end);
  }
  ::mkdir(folder_.c_str(), 0700);
  if (files::replace(path_, file)) fd_ = files::Fd(::open(path_.c_str(), O_WRONLY | O_CLOEXEC));
  if (!fd_) ::unlink(path_.c_str());
}

void SpareEnds::update(const engine::ListEnds& ends) {
  const MutexLock lock(mutex_);
  for (const auto& [key, end] : ends) {
    if (!fd_) return;
    const size_t at =
        kEndsHeaderBytes + slots_.try_emplace(key, slots_.size()).first->second * kSlotBytes;
    const Bytes slot = slot_of(key, end);
    if (::pwrite(fd_.get(), slot.data(), slot.size(), static_cast<off_t>(at)) == std::ssize(slot))
      continue;
    // A stale file would hide a loss. The next start writes a new one.
    fd_.close();
    ::unlink(path_.c_str());
  }
}

std::optional<engine::ListEnds> SpareEnds::read() const {
  const auto file = files::read_all(path_);
  if (!file || file->size() <= kEndsHeaderBytes ||
      (file->size() - kEndsHeaderBytes) % kSlotBytes != 0)
    return std::nullopt;
  if (!file->starts_with(kClosedHeader) && (boot_id().empty() || !file->starts_with(open_header())))
    return std::nullopt;
  engine::ListEnds ends;
  for (BytesView rest = BytesView(*file).substr(kEndsHeaderBytes); !rest.empty();
       rest.remove_prefix(kSlotBytes)) {
    const Bytes key(rest.substr(0, kEndKeyBytes));
    ends[key] = read_be64(rest.substr(kEndKeyBytes));
    if (!rest.starts_with(slot_of(key, ends[key]))) return std::nullopt;
  }
  return ends;
}

}  // namespace ptwop::store
