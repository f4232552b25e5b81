// The parties of an `owned` channel that have no daemon: authors, who sign records, and hostile
// members, who build their own nodes. The model decides which of the results are valid.
#pragma once
#include "access/identity.h"
#include "owned_model.h"
#include "random.h"

namespace ptwop::sim {

struct HostileMember {
  access::Identity identity;
  bool is_admin = false;
  list::At grant;
};

class Authors {
 public:
  /// Adds its authors to `model`. `daemons` are the keys of the replicas.
  Authors(uint64_t seed, const ipld::Cid& channel, OwnedModel& model,
          std::vector<list::PublicKey> daemons);

  std::vector<HostileMember> hostile;  ///< A gateway and an admin. The caller sets their grants.

  const list::PublicKey& anybody() { return random_.pick(everybody_); }
  std::string key_of(const list::PublicKey& author);
  std::string admins_key();
  /// Returns a value that differs from all earlier ones.
  Bytes value();
  /// Returns a record with a valid signature: a new one, or a replay of any earlier one.
  OwnedOp record(uint64_t now_ms);
  /// Returns a new list of `member`.
  std::vector<list::Node> attack(const HostileMember& member, uint64_t now_ms);

 private:
  uint64_t time_for(const std::string& key, uint64_t now_ms);
  OwnedOp sign(const access::Identity& signer, std::string key, uint64_t now_ms,
               std::string_view address);
  OwnedOp hostile_op(const access::Identity& member, uint64_t now_ms);
  list::Node node(const HostileMember& member, const list::Node* prev, uint64_t time,
                  const std::vector<Bytes>& ops);

  Random random_;
  const ipld::Cid channel_;
  const std::string address_;
  const OwnedModel& model_;
  std::vector<access::Identity> authors_;
  std::vector<list::PublicKey> everybody_;
  std::vector<OwnedOp> records_;
  uint64_t values_ = 0;
};

}  // namespace ptwop::sim
