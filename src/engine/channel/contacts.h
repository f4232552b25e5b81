// Remembers where the Kubo nodes of a channel's members can be reached, and exchanges these
// addresses with other members. Contacts name no identities, so they do not tell who can read.
//
// A message is 'A' and a box that is sealed to its recipient. The box holds strict DAG-CBOR:
//   [is_request, [[peer id, last seen (wall-clock ms), [address…]]…]]
// The first contact is the sender's own. A request is answered with such a message.
// A carrier also sends one unasked to its sensors, when it has learned of a hub.
// A contact that is repeated with the time 0 lists its confirmed addresses.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "engine/channel/core.h"

namespace ptwop::engine {

class Contacts : ChannelPart {
 public:
  explicit Contacts(ChannelCore& core) : ChannelPart(core) {}
  /// Call once the membership and the setting `carry` are loaded.
  Result<void> load();

  /// Adds the addresses of an invitation, and those that the operator has given.
  void add(const std::vector<std::string>& invited, const std::vector<std::string>& given);
  /// Call when our Kubo has opened a connection to `address`.
  void on_dialled(const std::string& address);
  /// Returns this Kubo's addresses, and those of a few members that anybody can reach. If this
  /// Kubo's are unknown, the members' private addresses are included.
  std::vector<std::string> for_invitation() const;

  /// Call for a message from a member, with the ID of its Kubo if that is known.
  void on_heard(const list::PublicKey& member, std::string_view peer);
  void on_members_changed();
  void on_stream_opened(const list::PublicKey& peer);
  static bool is_for(BytesView message) { return message.starts_with('A'); }
  void on_message(const list::PublicKey& from, BytesView message);
  /// Call after the commit. Sends messages, and tells Kubo whom to connect to.
  void publish();

 private:
  struct Entry {
    Contact contact;
    uint64_t seen_ms = 0;  ///< Wall-clock time, or 0 for a revoked hub.
    /// Addresses that an operator gave or that have worked. The peer itself may not know them.
    std::vector<std::string> confirmed;
    // The rest is not stored.
    std::optional<list::PublicKey> member;  ///< The member that last sent from this Kubo.
    bool has_spoken = false;                ///< It has sent its own addresses.
    uint64_t ask_at_ms = 0, ask_pause_ms = 0;

    /// Returns the contact, with the confirmed addresses first.
    Contact merged() const;
    /// A revoked hub is still dialled, but not passed on. That ends when it is heard as a member
    /// again. It is forgotten once a hub with a public address has taken over.
    bool is_revoked_hub() const { return seen_ms == 0; }
  };
  enum class Form : uint8_t { stored, message, message_to_sensor };
  void write_entries(ipld::CborWriter& out, Form form) const;
  /// True if the entry is a carrier's, or has a confirmed address and is not known to be a
  /// sensor's.
  bool is_hub(const Entry& entry) const;
  std::vector<Entry> read(ipld::CborReader& in) const;
  Entry* find(std::string_view peer);
  /// Adds `entry` if it is new and there is room. Returns the entry of its peer, or null.
  /// A hub's entry displaces one that serves no sensor.
  Entry* admit(Entry entry, bool is_of_hub);
  Entry& move_to_front(std::string_view peer);
  void save();
  /// Tells Kubo whom to connect to.
  void connect();
  std::vector<Contact> select(const std::function<bool(const Entry&)>& is_wanted) const;
  std::vector<Contact> to_dial() const;
  void tell_followers();
  void ask();
  void send(const list::PublicKey& to, bool is_request);

  std::vector<Entry> entries_;  ///< The most widely reachable first, then the latest.
  Contact shared_;              ///< This Kubo's contact when a member last responded to it.
  std::set<list::PublicKey> requesters_;
  uint64_t ask_at_ms_ = 0;
  /// A member that gets the hubs' contacts unasked, over its stream.
  struct Follower {
    bool is_due = true;
    /// No response confirms the message, and a stream can break. So it is repeated on later ones.
    unsigned repeats = 2;
  };
  /// The sensors, and all members once the operator has given an address here.
  std::map<list::PublicKey, Follower> followers_;
  bool has_given_ = false;
  std::set<std::string> hubs_;  ///< The hubs' peer IDs, and their addresses that work anywhere.
  bool has_news_ = false;       ///< The hubs may have changed, or a follower lacks them.
  bool changed_ = true;         ///< `entries_` has not been passed to the port yet.
};

}  // namespace ptwop::engine
