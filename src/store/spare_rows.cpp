#include "store/spare_rows.h"

#include <sodium.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "base/log.h"
#include "base/parsing.h"
#include "base/spare_file.h"
#include "ipld/dag_cbor.h"

namespace ptwop::store {
namespace {

constexpr size_t kBoxAt = crypto_secretbox_NONCEBYTES;
constexpr size_t kBoxOverhead = kBoxAt + crypto_secretbox_MACBYTES;

engine::SpareCopy decode_copy(BytesView plain) {
  engine::SpareCopy copy;
  ipld::CborReader in(plain);
  for (size_t left = in.array(); left > 0 && in.ok(); --left) {
    in.array(3);
    copy.rows.push_back({engine::Change::Kind::put,
                         static_cast<engine::Table>(in.unsigned_integer()), Bytes(in.bytes()),
                         Bytes(in.bytes())});
  }
  if (in.ok() && !in.at_end()) copy.kinds_in_use = in.bytes();
  return copy;
}

}  // namespace

SpareRows::SpareRows(const DataFolder& folder, BytesView store_key)
    : folder_(folder.in("spare")), key_(crypto_secretbox_KEYBYTES) {
  crypto_kdf_derive_from_key(key_.data(), key_.size(), 1, "ptwspare", u8(store_key));
}

std::set<uint32_t> SpareRows::channels() const {
  std::set<uint32_t> out;
  std::error_code missing;
  for (const auto& entry : std::filesystem::directory_iterator(folder_, missing)) {
    const std::string name = entry.path().filename();
    const uint32_t number = parse_integer<uint32_t>(name).value_or(0);
    if (name == std::to_string(number)) out.insert(number);
  }
  return out;
}

Bytes SpareRows::read(uint32_t channel) const {
  const auto file = files::read_all(path_of(channel));
  if (!file && file.error().code == Code::not_found) return {};
  if (file && file->size() > kBoxOverhead) {
    Bytes plain(file->size() - kBoxOverhead, '\0');
    if (crypto_secretbox_open_easy(u8(plain), u8(*file) + kBoxAt, file->size() - kBoxAt, u8(*file),
                                   key_.data()) == 0)
      return plain;
  }
  log::warn("store", "replacing a damaged spare copy", {{"file", path_of(channel)}});
  return {};
}

Result<void> SpareRows::write(const engine::StateStore& store, uint32_t channel) {
  const Bytes earlier = read(channel);
  auto current = engine::spare_copy(store, channel);
  if (!current) current = engine::spare_copy(store, channel, decode_copy(earlier));
  PTWOP_TRY(const engine::SpareCopy copy, std::move(current));
  const engine::Changes& rows = copy.rows;
  if (rows.empty()) {
    kinds_in_use_.erase(channel);
    ::unlink(path_of(channel).c_str());
    return {};
  }
  ipld::CborWriter out;
  out.array(rows.size());
  for (const engine::Change& row : rows)
    out.array(3).unsigned_integer(static_cast<uint8_t>(row.table)).bytes(row.key).bytes(row.value);
  kinds_in_use_[channel] = *copy.kinds_in_use;
  const Bytes plain = out.bytes(*copy.kinds_in_use).take();
  if (plain == earlier) return {};
  Bytes file(kBoxOverhead + plain.size(), '\0');
  randombytes_buf(file.data(), kBoxAt);
  crypto_secretbox_easy(u8(file) + kBoxAt, u8(plain), plain.size(), u8(file), key_.data());
  ::mkdir(folder_.c_str(), 0700);
  return files::write_unsynced(path_of(channel), file);
}

void SpareRows::update(const engine::StateStore& store, engine::SpareChanges changes) {
  if (changes.channels.empty() && changes.used_kinds.empty()) return;
  const MutexLock lock(mutex_);
  for (const auto& [channel, kind] : changes.used_kinds)
    if (Bytes& known = kinds_in_use_[channel]; known.find(static_cast<char>(kind)) == Bytes::npos) {
      known += static_cast<char>(kind);  // So that a failure is not repeated with each commit.
      changes.channels.insert(channel);
    }
  for (const uint32_t channel : changes.channels)
    if (const auto written = write(store, channel); !written)
      log::warn("store", "cannot update the spare copy of a channel's settings",
                {{"file", path_of(channel)}, {"why", written.error().message}});
}

void SpareRows::update_all(const engine::StateStore& store) {
  auto all = engine::stored_channels(store);
  if (!all) return;  // The store reports its own damage.
  all->merge(channels());
  for (const uint32_t channel : *all) update(store, {.channels = {channel}});
}

std::map<uint32_t, engine::SpareCopy> SpareRows::copies() const {
  std::map<uint32_t, engine::SpareCopy> out;
  for (const uint32_t channel : channels())
    if (const Bytes plain = read(channel); !plain.empty()) out[channel] = decode_copy(plain);
  return out;
}

}  // namespace ptwop::store
