#include "sql/tables/documents/op_batch.h"

#include "base/limits.h"
#include "engine/common/large_commit.h"
#include "sql/sqlite/free_memory.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

/// The engine commits a transaction in one write, and other channels wait meanwhile.
constexpr size_t kSplitBytesMax = 64 << 20;
/// Other replicas commit each node in one write, so a transaction that needs several gets small
/// ones.
constexpr size_t kSplitNodeBytes = 48 << 10;

}  // namespace

bool OpBatch::Size::add(const Size& more, size_t bytes_max) {
  bytes += more.bytes;
  key_bytes += more.key_bytes;
  return bytes <= bytes_max && key_bytes <= types::kPatchKeyBytesMax;
}

Error OpBatch::too_large(std::string_view limit) const {
  return fail(Code::too_large,
              "A transaction on a tables channel may {}, so this one was rolled back. Change fewer "
              "rows at a time{}.",
              limit,
              splits_ ? ""
                      : ", or pass split=true to the sql.begin or sql.exec that begins it. "
                        "Other replicas may then see it in parts");
}

std::string_view OpBatch::byte_limit() const {
  return splits_ ? "write 64 MiB, even with split=true or schema=own"
                 : "write 940 KiB, which is about 5,000 small rows";
}

Bytes OpBatch::patch_op(std::string_view id, BytesView patch, uint64_t upon) {
  row_size_.key_bytes += types::patch_key_bytes(id, patch);
  return types::doc_patch_op(id, patch, upon);
}

// The nodes are copied on their way into the store. Applying an operation takes far more, for the
// index rows of its document and of each patched path. The engine applies a large transaction in
// steps, so only its beginning counts for that.
Result<void> OpBatch::add_memory(size_t ops, const Size& size) {
  constexpr size_t kCopies = 5, kOpBytes = 1000, kPathFactor = 25, kCheckBytes = 2 << 20;
  if (all_bytes_ <= engine::kLargeCommitBytes + commit.ops.size() * types::kStampBytesMax)
    applying_memory_ += kOpBytes * ops + kPathFactor * size.key_bytes + 2 * kCopies * size.bytes;
  const size_t needed = std::max(applying_memory_ + all_bytes_, kCopies * all_bytes_);
  if (needed < checked_memory_ + kCheckBytes) return {};
  checked_memory_ = needed;
  return sql::check_free_memory(needed);
}

Result<void> OpBatch::add(Ops ops) {
  Size size = std::exchange(row_size_, {});
  for (const Bytes& op : ops) {
    size.bytes += op.size() + types::kStampBytesMax;
    if (op.size() > limits::kValueBytesMax || size.bytes > limits::kBatchBytesMax)
      return fail(Code::too_large,
                  "A transaction on a tables channel may write at most 900 KiB of one row, so "
                  "this one was rolled back. Store large files in IPFS.");
  }
  if (!part_size_.add(size, kSplitNodeBytes) && !commit.ops.empty()) {
    part_starts_.push_back(commit.ops.size());
    part_size_ = size;
  }
  if (!node_size_.add(size, limits::kBatchBytesMax) || !commit.splits.empty()) {
    if (!splits_)
      return too_large(node_size_.bytes > limits::kBatchBytesMax
                           ? byte_limit()
                           : "update 16 MiB of cells, each counted with its key and its name");
    std::ranges::copy(std::exchange(part_starts_, {}), std::back_inserter(commit.splits));
    node_size_ = part_size_;
  }
  all_bytes_ += size.bytes;
  if (all_bytes_ > kSplitBytesMax) return too_large(byte_limit());
  PTWOP_CHECK(add_memory(ops.size(), size));
  std::ranges::move(ops, std::back_inserter(commit.ops));
  return {};
}

void OpBatch::add_uncounted(Bytes op) {
  const Size size{op.size() + types::kStampBytesMax, std::exchange(row_size_, {}).key_bytes};
  if (!node_size_.add(size, limits::kBatchBytesMax)) {
    commit.splits.push_back(commit.ops.size());
    node_size_ = size;
  }
  commit.ops.push_back(std::move(op));
}

}  // namespace ptwop::tables
