// Places that exist only while somebody holds them (types::EphemeralRules): what is held here is
// freed when the connection that keeps it ends, and what another daemon holds when that is gone.
#pragma once
#include <map>
#include <set>

#include "engine/channel/writer.h"

namespace ptwop::engine {

class Ephemerals : ChannelPart {
 public:
  Ephemerals(ChannelCore& core, const Applier& applier, Writer& writer);

  void tick();
  uint64_t due_ms() const { return look_at_ms_; }
  /// Who holds what may be another by now.
  void look_soon();
  /// Something of this writer's came, by whatever way.
  void on_grown(const list::PublicKey& writer);
  /// A connection ended.
  void look();

 private:
  using Places = std::set<std::string, std::less<>>;
  std::optional<Places> free(uint64_t now);
  void hold_again(const Places& held);
  void listen(uint64_t now);
  bool is_gone(const list::PublicKey& holder, uint64_t now);
  void write(std::vector<Bytes> ops);

  const Applier& applier_;
  Writer& writer_;
  const types::EphemeralRules* holding_ = nullptr;
  bool any_ = false;     ///< Somebody held something when that was last looked at.
  uint64_t look_at_ms_;  ///< mono
  uint64_t looked_wall_ms_ = 0;
  /// Since when whoever says something in this channel is heard (mono); nothing: not now.
  std::optional<uint64_t> hears_since_ms_;
  std::map<list::PublicKey, uint64_t> grown_ms_;  ///< mono
  /// Who was taken for gone, and when: not once more before we hear it ourselves, since others may.
  std::map<list::PublicKey, uint64_t> freed_ms_;
};

}  // namespace ptwop::engine
