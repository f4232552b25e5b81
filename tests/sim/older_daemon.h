// An engine with one channel, from its start to its end, of whichever version: older_daemon.cpp is
// built with today's sources, and with those of a released main (older_test.py). So nothing here
// names a type of src/.
#pragma once
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace older {

using Folder = std::array<std::map<std::string, std::string, std::less<>>, 5>;
/// By key: values, or totals. An entry of a `log` has its key in it.
using Shown = std::map<std::string, int64_t>;

/// What all have in common.
struct Around {
  uint64_t now_ms = 0;
  std::map<std::string, std::string> blocks;
};

struct Start {
  Around& around;
  const Folder& folder;
  uint64_t identity, seed;
  bool from_backup;
};

struct Status {
  bool lacks = false;  ///< channel.info says that nodes are missing, or cut off by a fork.
  uint64_t gone = 0;   ///< Nodes that count as applied, and are not on the disk.
};

class Daemon {
 public:
  virtual ~Daemon() = default;
  virtual std::string id() const = 0;
  /// Gives the address.
  virtual std::string create(const std::string& type, uint64_t history_ms) = 0;
  virtual void join(const std::string& address) = 0;
  virtual void grant(const std::string& id, const std::string& role) = 0;
  virtual void revoke(const std::string& id) = 0;
  /// Sets a value, or adds to a total; 0 deletes. True: it was acknowledged.
  virtual bool write(const std::string& key, int64_t value) = 0;
  virtual Shown shown() = 0;
  virtual Status status() = 0;

  virtual void hear(const std::string& from, const std::string& message) = 0;
  /// Does what is due. Gives what it said on the topic since the last time.
  virtual std::vector<std::string> step() = 0;
  /// The power goes at one of the next commits.
  virtual void crash_after(uint64_t commits) = 0;
  virtual bool crashed() const = 0;
  /// As the next start finds it.
  virtual Folder folder() = 0;
};

/// Null: the folder does not open.
extern "C" void start_daemon(const Start& start, std::unique_ptr<Daemon>& daemon);

}  // namespace older
