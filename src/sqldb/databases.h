// The databases of `sql` channels, each with who writes it (writer.h).
#pragma once
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "sqldb/readers.h"
#include "sqldb/writer.h"

namespace ptwop::sqldb {

/// In the data folder, while a file is imported: a copy of it.
inline constexpr const char* kImportFolder = "import";

class Databases {
 public:
  using Ports = SqlPorts;
  explicit Databases(Ports ports) : ports_(std::move(ports)), readers_(ports_) {}

  void run(SqlTask task);
  /// What another daemon asks of this one. On the engine's thread.
  void serve(const engine::IncomingRequest& call) { elsewhere_.serve(call); }
  const Elsewhere& elsewhere() const { return elsewhere_; }
  const Ports& ports() const { return ports_; }
  /// Releases the snapshots that open queries hold. Must be called before the store closes.
  void close_queries() { elsewhere_.served_rows().clear(); }
  /// For a transaction.
  Bytes new_id() const;
  /// Why a database did not get the channel's next schema, as far as it is known here; empty: it is
  /// not.
  std::string why_behind(uint32_t channel, const std::string& partition);

 private:
  void ask(SqlTask task);
  void ask_engine(SqlTask task);

  const Ports ports_;
  Elsewhere elsewhere_{ports_, [this](SqlTask task) { run(std::move(task)); }};
  Readers readers_;
  std::mutex mutex_;
  std::map<std::pair<uint32_t, std::string>, std::shared_ptr<Writer>> writers_;
  /// Where each transaction was begun that stays open between calls, by `tx`; and the last of them.
  std::map<std::string, std::pair<engine::ChannelRef, std::string>> begun_;
  std::deque<std::string> last_begun_;
};

}  // namespace ptwop::sqldb
