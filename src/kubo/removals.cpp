#include "kubo/removals.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/json.h"
#include "base/json_value.h"

namespace ptwop::kubo {
namespace {

/// The timeout is long because Kubo searches all pins to decide whether a block is pinned.
constexpr uint64_t kCallMs = 60'000;
constexpr uint64_t kFilesMs = 10'000;
constexpr size_t kRefBytesMax = 1 << 10;
constexpr size_t kJsonDepthMax = 4;
constexpr size_t kDigestBytes = 34;  ///< Size of the SHA-256 multihash at the end of a CID.

/// The CIDs (v0 and v1) of an empty directory.
constexpr std::string_view kNoFiles[] = {
    "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn",
    "bafybeiczsscdsbs7ffqz55asqdf3smv6klcw3gofszvwlyarci47bgf354"};

/// Returns the CID that the same bytes have under the raw codec, as a small IPFS file would.
std::string as_file(const ipld::Cid& cid) {
  constexpr char kRaw = 0x55;
  Bytes raw(cid.bytes());
  raw[1] = kRaw;
  const auto text = ipld::cid_text_from_bytes(raw);
  return text ? *text : "";
}

BytesView digest_of(BytesView cid) { return cid.substr(cid.size() - kDigestBytes); }

std::string text_in(std::string_view body, std::string_view name) {
  const auto parsed = json::parse(body, kJsonDepthMax);
  return parsed ? std::string(json::member_text(*parsed, name)) : "";
}

}  // namespace

void Removals::start(std::vector<ipld::Cid> cids) {
  stop();
  left_ = std::move(cids);
  removed_.clear();
  call("files/stat?arg=/&hash=true", [this](const Result<Bytes>& body) {
    const std::string root = body ? text_in(*body, "Hash") : "";
    if (std::ranges::count(kNoFiles, root) > 0) return next();
    // If the MFS root is unknown, no block is safe to remove.
    if (!ipld::cid_bytes_from_text(root)) return finish();
    exclude_mfs_blocks(root);
  });
}

void Removals::stop() {
  if (in_flight_) api_.cancel(std::exchange(in_flight_, 0));
  left_.clear();
}

void Removals::call(std::string path, std::function<void(const Result<Bytes>& body)> then) {
  Call call{
      .path = std::move(path), .timeout_ms = kCallMs, .tells_timeout = true, .optional = true};
  in_flight_ =
      api_.start(std::move(call), [this, then = std::move(then)](const Result<Bytes>& body) {
        in_flight_ = 0;
        if (!body && body.error().code == Code::kubo_offline) return finish();
        then(body);
      });
}

// Excludes blocks that MFS references. If listing MFS times out, this run removes nothing.
void Removals::exclude_mfs_blocks(const std::string& root) {
  struct Seen {
    LineSplitter lines{kRefBytesMax};
    std::set<Bytes> unreferenced;  ///< Digests.
    bool whole = true;
  };
  const auto seen = std::make_shared<Seen>();
  for (const ipld::Cid& cid : left_) seen->unreferenced.emplace(digest_of(cid.bytes()));
  Call call{.path = "refs?recursive=true&unique=true&offline=true&arg=" + root,
            .timeout_ms = kFilesMs,
            .tells_timeout = true,
            .optional = true};
  call.on_data = [seen](BytesView data) {
    seen->whole &= seen->lines.feed(data, [&](std::string_view line) {
      const auto cid = ipld::cid_bytes_from_text(text_in(line, "Ref"));
      if (!cid) return seen->whole = false;
      if (cid->size() >= kDigestBytes) seen->unreferenced.erase(Bytes(digest_of(*cid)));
      return true;
    });
  };
  in_flight_ = api_.start(std::move(call), [this, seen](const Result<Bytes>& body) {
    in_flight_ = 0;
    if (!body || !seen->whole) return finish();
    std::erase_if(left_, [&](const ipld::Cid& cid) {
      return !seen->unreferenced.contains(Bytes(digest_of(cid.bytes())));
    });
    next();
  });
}

void Removals::next() {
  if (left_.empty()) return finish();
  call("pin/ls?arg=" + as_file(left_.back()), [this](const Result<Bytes>& body) {
    if (error_says(body, "is not pinned")) return remove();
    left_.pop_back();
    next();
  });
}

void Removals::remove() {
  call("block/rm?force=true&arg=" + left_.back().text(), [this](const Result<Bytes>& body) {
    const ipld::Cid cid = left_.back();
    left_.pop_back();
    if (body && text_in(*body, "Hash") == cid.text() && text_in(*body, "Error").empty())
      removed_.push_back(cid);
    next();
  });
}

void Removals::finish() {
  left_.clear();
  on_done_(std::exchange(removed_, {}));
}

}  // namespace ptwop::kubo
