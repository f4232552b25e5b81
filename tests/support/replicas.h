// Several engines in one process on a fake Kubo network, virtual time and memory, all chance from
// one seed: messages are lost, doubled, delayed and reordered as asked.
#pragma once
#include <map>
#include <memory>
#include <random>
#include <set>
#include <vector>

#include "engine/common/records.h"
#include "engine/engine.h"
#include "links.h"
#include "memory_store.h"

namespace ptwop::test {

inline constexpr uint64_t kHourMs = 3'600'000;

struct Faults {
  double loss = 0, duplicate = 0;
  uint64_t delay_ms_max = 5;
};

class Network;

/// One replica: an engine with its own store and its own Kubo.
class Replica : engine::Gossip,
                engine::BlockStore,
                engine::PeerStream,
                engine::LocalBlocks,
                engine::Connections,
                Clock,
                Entropy {
 public:
  Replica(Network& network, size_t index);
  ~Replica() override;

  engine::Engine& operator*() { return *engine_; }
  engine::Engine* operator->() { return engine_.get(); }
  MemoryStore& store() { return store_; }
  std::string did() const { return access::did_from(engine_->identity().key()); }
  /// Ends the process and starts it again on the same store; `restored`: as after a backup.
  void restart(bool restored = false);
  /// Like `restart`, in a data folder that was copied or moved.
  void restart_as_copy() { open(engine::Origin::copy); }
  /// Like `restart`, but the engine cannot compare the monotonic clock with its earlier readings.
  void reboot() {
    ++boots_;
    restart();
  }
  /// Starts it again on this store instead of its own; it outlives the replica.
  void restart_on(engine::StateStore& store) {
    used_ = &store;
    restart();
  }
  /// Starts it again on an older copy of its store; `restored`: which it knows.
  void restart_from(const MemoryStore& old, bool restored = false);
  /// Becomes a copy of another one's folder, identity and all, while that one goes on.
  void restart_as(const Replica& other);
  /// Hands its roles over to a new key and starts again as that.
  void rotate();
  void set_online(bool online);
  bool online() const { return online_; }
  /// It and those of the other side do not reach each other.
  void set_side(int side);
  /// Its Kubo forgets every block, whether it is pinned or not.
  void lose_blocks() { blocks_.clear(); }
  /// Its Kubo forgets what is not pinned.
  void collect_garbage() { pins_.collect_garbage(blocks_); }
  const std::unordered_map<ipld::Cid, Bytes>& blocks() const { return blocks_; }
  const std::set<ipld::Cid>& pinned() const { return pins_.all(); }
  /// Its user pins a block, or releases it, as `ipfs pin` does.
  void user_pins(const ipld::Cid& cid) { pins_.pin(blocks_, {}, cid); }
  void user_unpins(const ipld::Cid& cid) { pins_.unpin(cid); }
  /// From the next start on it listens to so many topics at a time; starts it again.
  void limit_topics(size_t max) {
    topics_max_ = max;
    restart();
  }
  const std::set<ipld::Cid>& topics() const { return topics_; }
  const Clock& clock() const { return *this; }
  Entropy& entropy() { return *this; }
  mutable int64_t clock_offset_ms = 0;
  bool clock_is_guess = false;
  /// Unless 0, the wall clock gains a millisecond after this many reads, as it may within a turn.
  mutable uint64_t clock_ticks_after_reads = 0;
  uint64_t ms_per_clock_read = 0;  ///< The monotonic clock gains this much whenever it is read.
  /// Applies from the next start. With 0, moving the wall clock passes time.
  uint64_t trust_clock_after_ms = 0;
  uint64_t share_steps = engine::ShareSize().steps;  ///< Applies from the next start.
  /// Gives its Kubo this host address, and lets it exchange addresses. Starts it again.
  void move_to(const std::string& ip);
  std::vector<engine::Contact> contacts;    ///< What Kubo was last told to connect to.
  std::vector<engine::PeerAddress> wanted;  ///< The daemons that it would open streams to.
  uint64_t free_bytes = UINT64_MAX;         ///< On its disk.
  std::vector<ipld::Cid> sought;            ///< The channels whose members it looks for by routing.
  bool has_bitswap = true;
  std::set<size_t> unheard_by;  ///< What it says does not reach these.
  /// Answers what other replicas ask of this one.
  std::function<void(const engine::IncomingRequest&)> called;

  // Calls that run a turn and give the answer.
  engine::ChannelRef create(const std::string& name, const std::string& type,
                            bool is_public = false);
  engine::ChannelRef join(const std::string& address, const std::string& name,
                          const engine::JoinOptions& options = {});
  Result<std::string> grant(const std::string& channel, const std::string& id,
                            const std::string& role);
  Result<engine::Written> write(const std::string& channel, const types::CrdtType& type,
                                std::vector<Bytes> ops, std::string request = "");
  engine::ChannelInfo info(const std::string& channel);

 private:
  friend class Network;
  void open(engine::Origin origin = engine::Origin::unchanged);
  /// Does what the Kubo client does when a member's Kubo is connected again.
  void report_reconnection();
  uint64_t wall_ms() const override;
  uint64_t mono_ms() const override;
  bool is_guess() const override { return clock_is_guess; }
  void fill(unsigned char* out, size_t size) override;
  void subscribe(const ipld::Cid& channel) override { topics_.insert(channel); }
  void unsubscribe(const ipld::Cid& channel) override { topics_.erase(channel); }
  void publish(const ipld::Cid& channel, Bytes message) override;
  void put(uint64_t ticket, std::vector<engine::Block> blocks) override;
  void get(const ipld::Cid& cid) override;
  void read(const ipld::Cid& cid) override;
  void keep(const ipld::Cid&, std::vector<engine::Contact> kept, bool) override {
    contacts = std::move(kept);
  }
  void pin(const ipld::Cid& last, const ipld::Cid& next) override;
  void unpin(const ipld::Cid& cid) override { pins_.unpin(cid); }
  void remove(std::vector<ipld::Cid> cids) override;
  void want(std::vector<engine::PeerAddress> peers) override { wanted = std::move(peers); }
  void meet(std::vector<ipld::Cid>, std::vector<ipld::Cid> channels) override {
    sought = std::move(channels);
  }
  void drop(const list::PublicKey&) override {}
  void send(const list::PublicKey& to, uint64_t ticket, Bytes message, bool urgent) override;

  Network& network_;
  size_t index_;
  Bytes seed_;
  std::string ip_;
  MemoryStore store_;
  engine::StateStore* used_ = &store_;
  std::unique_ptr<engine::Engine> engine_;
  uint64_t generation_ = 0, boots_ = 0;
  mutable uint64_t gained_ms_ = 0;
  bool reaches(const Replica& peer) const { return peer.online_ && peer.side_ == side_; }
  std::set<ipld::Cid> topics_;
  size_t topics_max_ = limits::kTopicsDefault;
  std::unordered_map<ipld::Cid, Bytes> blocks_;
  PinSet pins_;
  bool online_ = true;
  int side_ = 0;
  uint64_t due_ms_ = 0;
};

/// Limits who reaches whom among the replicas that are online and on the same side.
class Routes {
 public:
  virtual ~Routes() = default;
  /// Called before each step of the network.
  virtual void update() = 0;
  virtual bool is_connected(size_t a, size_t b) const = 0;
  virtual bool has_stream(size_t a, size_t b) const = 0;
  /// True if pubsub brings the messages of `from` to `to`, provided that `to` subscribes.
  virtual bool has_path(size_t from, size_t to) const = 0;
};

class Network {
 public:
  /// `streams`: there are some between all that reach each other; else there is pubsub alone.
  Network(size_t replicas, uint64_t seed, Faults faults = {}, bool streams = false);
  Replica& operator[](size_t i) { return *replicas_[i]; }
  size_t size() const { return replicas_.size(); }

  void run_ms(uint64_t ms);
  /// Runs until `done` or the time is over; true if done.
  template <class Done>
  bool run_until(uint64_t ms, Done done) {
    for (const uint64_t end = now_ms + ms; now_ms < end; run_ms(5))
      if (done()) return true;
    return done();
  }
  /// Something happens to a replica, unless it starts again before.
  void later(size_t replica, uint64_t delay_ms, std::function<void(engine::Engine&)> run);
  /// Hands a message to all who listen, as a stranger would.
  void inject(const ipld::Cid& channel, const Bytes& message);
  /// Each message that was published so far.
  std::vector<std::pair<ipld::Cid, Bytes>> published;

  uint64_t now_ms = 1'000;
  std::mt19937_64 random;
  Faults faults;
  Routes* routes = nullptr;  ///< Null: each replica is connected to all, and has streams to all.

 private:
  friend class Replica;
  struct Event {
    size_t replica;
    uint64_t generation;
    std::function<void(engine::Engine&)> run;
  };
  struct Stream {
    bool open = false;
    uint64_t generations[2] = {};  ///< Of the processes at its ends.
    bool operator==(const Stream&) const = default;
  };
  void look_at_streams();
  bool chance(double p) { return static_cast<double>(random() >> 11) * 0x1p-53 < p; }
  uint64_t delay() { return 1 + random() % faults.delay_ms_max; }
  std::vector<std::unique_ptr<Replica>> replicas_;
  std::multimap<uint64_t, Event> events_;
  const bool with_streams_;
  std::map<std::pair<size_t, size_t>, Stream> streams_;    ///< The lower number first.
  std::map<std::pair<size_t, size_t>, uint64_t> last_ms_;  ///< From, to: when the last comes.
};

}  // namespace ptwop::test
