// What this daemon writes in a channel: its own lists, and the node that is open in them.
#pragma once
#include <span>

#include "engine/channel/applier.h"
#include "engine/channel/write.h"

namespace ptwop::engine {

class Writer : ChannelPart {
 public:
  Writer(ChannelCore& core, Roles& roles, Stamps& stamps, Applier& applier);

  /// Answers through the world's replies.
  void write(Write&& write);
  /// What was written in this turn becomes a node.
  void close_node();
  /// Appends one node to this replica's control list; gives its position.
  list::At write_control(const std::vector<Bytes>& ops);
  /// Writes these again, as many as fit in each node: either nodes of data lists, own ones and, as
  /// an admin, others', or of our own control lists. Where they are then.
  std::vector<list::At> write_again(const std::vector<access::Repeated>& nodes);
  /// The next excerpt begins a list.
  void end_excerpts() { excerpts_.reset(); }

  /// Our lists end where they are: others begin.
  void begin_anew();
  /// A member holds more of one of our own lists than we do: this folder is an older copy, whose
  /// list must not be continued.
  void note_own(const sync::ClockMessage& clock);
  /// Nodes came from outside for these lists.
  void note_came(const std::set<list::ListId>& lists);
  /// The open node stands there.
  bool is_writing(const list::Node& node) const {
    return open_ && node.id == open_->node.id && node.number >= open_->node.number;
  }
  /// Own nodes of this turn, to be announced after the commit.
  std::vector<Bytes> take_fresh() { return std::exchange(fresh_, {}); }

 private:
  struct Pending {
    types::OpResult result;
    Done<Written> done;
    std::vector<Done<Written>> again;  ///< Who sent the same request once more.
    std::string request;
  };
  struct OpenNode {
    list::Node node;
    std::vector<Bytes> ops;
    size_t bytes = 0;
    bool stamped = false;  ///< It is for writes with stamps: see stamps.h.
    std::vector<Pending> pending;
    std::optional<access::Secret> key;
  };
  struct Own {
    list::ListId id;
    bool begun =
        false;  ///< Its name was made since the start: nobody can know more of it than we do.
    size_t bytes = 0;  ///< Of operations that were written since.
    /// What its last node had seen. Nothing: not looked for yet.
    std::optional<std::vector<list::At>> seen = {};
  };

  Done<Written> held_by(const ClosedFlag& keeper, const types::CrdtType& type,
                        const std::vector<Bytes>& ops, Done<Written> done);
  bool replay(const std::string& request, Done<Written>& done);
  types::OpId next_id() const;
  Result<bool> needs_stamps(const types::CrdtType& type, const types::StateReader& state,
                            const std::vector<Bytes>& ops) const;
  Result<void> open_node_for(const types::CrdtType& type, const types::StateReader& state,
                             const std::vector<Bytes>& ops, size_t& bytes);
  void open_node();
  OpenNode next_data_node(const list::ListName& name, const list::ListId& id) const;
  list::Node next_node(const list::ListName& name, const list::ListId& id) const;
  std::vector<list::At> seen_by(const list::ListId& own, bool control) const;
  void finish_node(list::Node& node, const std::vector<Bytes>& ops, bool one_client,
                   const std::optional<access::Secret>& key);
  list::At append_again(const std::vector<Bytes>& ops, bool excerpts);
  /// Our list of excerpts: one that this start began, and that may go on.
  list::ListName excerpt_list();
  /// Whether a list of ours can be continued.
  bool may_go_on(const ListRecord& list) const;
  /// Our data list stands under our grant as an admin from here on.
  void prepare_to_settle();
  void check_own(bool control);
  /// Our data list is large enough to end.
  bool is_full(const ListRecord& list) const;
  Result<void> find_seen();
  void renew_own(bool control, bool stamped = false);

  Roles& roles_;
  Stamps& stamps_;
  Applier& applier_;
  std::optional<OpenNode> open_;
  Own own_[2];  ///< Our data list and our control list.
  std::optional<list::ListName> excerpts_;
  std::vector<Bytes> fresh_;
};

/// Inline nodes travel at once: a node is closed before its block could grow over that.
inline constexpr size_t kOpsBytesTarget = limits::kInlineNodeBytesMax - (8 << 10);

}  // namespace ptwop::engine
