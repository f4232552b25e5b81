// Removes unreferenced blocks from Kubo. `block/rm` spares a block that is pinned under the same
// CID, but Kubo stores blocks by hash alone, so the same bytes may also be a user's file. Blocks
// that are pinned as raw files or referenced by MFS are therefore skipped.
#pragma once
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "ipld/cid.h"
#include "kubo/api.h"
#include "kubo/wire.h"

namespace ptwop::kubo {

class Removals {
 public:
  using OnDone = std::function<void(std::vector<ipld::Cid> gone)>;
  Removals(Api& api, OnDone on_done) : api_(api), on_done_(std::move(on_done)) {}

  /// Tries to remove the blocks one at a time. The callback receives the removed CIDs once all were
  /// tried, or once an error ends the run.
  void start(std::vector<ipld::Cid> cids);
  void stop();  ///< Cancels the run without calling the callback.

 private:
  void call(std::string path, std::function<void(const Result<Bytes>& body)> then);
  void exclude_mfs_blocks(const std::string& root);
  void next();
  void remove();
  void finish();

  Api& api_;
  OnDone on_done_;
  std::vector<ipld::Cid> left_;  ///< Blocks still to try, processed from the back.
  std::vector<ipld::Cid> removed_;
  net::HttpClient::Id in_flight_ = 0;
};

}  // namespace ptwop::kubo
