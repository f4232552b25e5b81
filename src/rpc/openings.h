// The channels that HTTP clients may use without an access token. They are stored in a file in the
// data folder.
#pragma once
#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/mutex.h"
#include "engine/common/directory.h"
#include "rpc/allowances.h"
#include "rpc/json_file.h"

namespace ptwop::rpc {

/// What gateway.open allowed for one channel. Only `state` changes afterwards.
struct Opening {
  enum class State : uint8_t { open, replaced, closed };

  std::string address;
  std::string local_name;  ///< For describe_stored_opening(). May be empty.
  /// The replica's ChannelView::number. A channel that is left and joined again has another one, so
  /// it is closed, whichever version of the daemon left it.
  uint32_t number = 0;
  bool write = false;
  std::vector<std::string> prefixes;  ///< Empty means all keys.
  VisitorLimits limits;
  std::shared_ptr<Allowances> allowances;
  mutable std::atomic<State> state = State::open;

  /// Writes `write`, `prefixes` and the limits into an open object.
  void write_settings(json::Writer& w) const {
    w.members("write", write, "prefixes", json::or_null(prefixes));
    for (const auto& [name, limit] : kVisitorLimits) w.key(name).number(limits.*limit);
  }
};
using OpeningRef = std::shared_ptr<const Opening>;

/// Describes an entry of the openings' file on one line.
std::string describe_stored_opening(const json::Value& stored);

/// Thread-safe.
class Openings {
 public:
  /// Loads the openings from `path`, where save() writes. A missing file means none. Errors:
  /// corrupt, or an I/O error; nothing is open then.
  Result<void> load(std::string path, const Clock& clock);
  /// Writes the openings and their daily totals to the file. Call it on the files' thread only.
  Result<void> save() const;

  /// Adds `opening`. If the channel was open, it replaces that opening and takes over its usage.
  void open(const std::shared_ptr<Opening>& opening, const Clock& clock);
  /// Removes `opening`, unless it has been replaced.
  void close(const OpeningRef& opening);

  /// Returns null if the channel is null or not open.
  OpeningRef find(const engine::ChannelRef& channel) const;
  /// Returns the openings, and forgets those whose channel was left. `directory` is null while the
  /// daemon starts or stops.
  std::vector<OpeningRef> all(const engine::Directory* directory);

 private:
  mutable Mutex mutex_;
  JsonFile file_;  ///< Belongs to the files' thread once it is loaded.
  std::map<std::string, OpeningRef> by_address_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::rpc
