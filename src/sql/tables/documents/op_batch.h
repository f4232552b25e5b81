// Collects the operations of a transaction, and divides them into nodes.
#pragma once
#include "engine/common/derived.h"

namespace ptwop::tables {

class OpBatch {
 public:
  /// With `splits`, the operations may take several nodes.
  explicit OpBatch(bool splits) : splits_(splits) {}

  using Ops = std::vector<Bytes>;
  /// Returns a patch operation, which must be part of the next add().
  Bytes patch_op(std::string_view id, BytesView patch, uint64_t upon);
  /// Adds operations that must share a node. Fails with too_large if they exceed a limit, or if the
  /// engine would lack the memory to commit them.
  Result<void> add(Ops ops);
  /// Adds a small operation that counts against no limit, and may reach other replicas later than
  /// the rest. No add() may follow.
  void add_uncounted(Bytes op);

  bool splits() const { return splits_; }
  size_t bytes() const { return all_bytes_; }
  Error too_large(std::string_view limit) const;
  /// The limit on bytes, as an argument for too_large().
  std::string_view byte_limit() const;

  engine::RowCommit commit;

 private:
  const bool splits_;
  /// The size of the operations and of their patched paths (types::kPatchKeyBytesMax).
  struct Size {
    size_t bytes = 0, key_bytes = 0;
    /// Returns false if the sum exceeds a limit.
    bool add(const Size& more, size_t bytes_max);
  } row_size_, node_size_, part_size_;
  Result<void> add_memory(size_t ops, const Size& size);
  /// Where the parts begin. These join `commit.splits` only if one node is not enough.
  std::vector<size_t> part_starts_;
  size_t all_bytes_ = 0;
  size_t applying_memory_ = 0;  ///< What the engine needs to apply the operations.
  size_t checked_memory_ = 0;   ///< What the last check has found free.
};

}  // namespace ptwop::tables
