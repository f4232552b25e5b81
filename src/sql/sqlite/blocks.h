// A sparse array of blocks of kPageBytes, for the changed pages, journals and sorts of a
// transaction. Blocks can overflow from memory to a temporary file. That file has no name, and is
// encrypted with a random key that exists only in memory. Not thread-safe.
#pragma once
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "base/files.h"
#include "sql/sqlite/pages.h"

namespace ptwop::sql {

class Blocks {
 public:
  /// The number of blocks that were written.
  size_t size() const { return blocks_.size(); }
  bool contains(uint32_t number) const { return blocks_.contains(number); }
  std::vector<uint32_t> numbers() const;  ///< In ascending order.

  /// A block that was never written reads as zeros.
  Result<Bytes> read(uint32_t number) const;
  /// Overwrites part of a block. If `overflow` names a folder, memory use does not grow: the oldest
  /// block in memory moves to a file there. Errors: disk_full, internal.
  Result<void> write(uint32_t number, size_t offset, BytesView bytes, const std::string& overflow);
  /// Removes and returns the block with the lowest number. There must be one. After the first
  /// call, write() must not be called until the array is empty.
  Result<std::pair<uint32_t, Bytes>> take_first();
  /// Erases the blocks numbered `from` and above.
  void truncate(uint64_t from);

 private:
  struct Block {
    Bytes data;  ///< Empty while the block is in the file.
    uint32_t slot = 0;
    uint64_t nonce = 0;
  };

  Result<void> evict(const std::string& folder);
  void crypt(Bytes& data, uint64_t nonce) const;

  std::map<uint32_t, Block> blocks_;
  std::deque<uint32_t> in_memory_;  ///< Oldest first.
  files::Fd file_;
  Bytes key_;
  uint64_t last_nonce_ = 0;
  uint32_t slots_ = 0;
  std::vector<uint32_t> free_slots_;
};

}  // namespace ptwop::sql
