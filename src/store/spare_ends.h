// Records how far each list reaches, outside the database, in the file `spare/ENDS`. A repair can
// then say exactly which nodes are missing, even if no other replica knows of them.
//
// Updates are not synced, so a power cut may leave the file outdated. It therefore starts with the
// ID of the boot that has it open, or with zeros after a clean stop. One slot per list follows: the
// channel's number (4), the list's ID, the number of its last valid node (8) and a CRC (4).
#pragma once
#include <map>

#include "base/files.h"
#include "base/mutex.h"
#include "engine/repair/damage.h"
#include "store/data_folder.h"

namespace ptwop::store {

/// Safe from any thread.
class SpareEnds {
 public:
  explicit SpareEnds(const DataFolder& folder) : folder_(folder.in("spare")) {}
  SpareEnds(const SpareEnds&) = delete;
  SpareEnds& operator=(const SpareEnds&) = delete;
  ~SpareEnds();

  /// Returns the ends that a commit changes.
  static engine::ListEnds changed_by(const engine::Changes& changes);
  /// Writes the file again. It keeps the ends that a damaged `store` cannot read.
  void open(const engine::StoreReader& store);
  void update(const engine::ListEnds& ends);
  /// Returns nothing if the file is missing or damaged, or may be outdated.
  std::optional<engine::ListEnds> read() const;

 private:
  const std::string folder_, path_ = folder_ + "/ENDS";
  Mutex mutex_;
  files::Fd fd_ PTWOP_GUARDED_BY(mutex_);
  std::map<Bytes, size_t> slots_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::store
