// Writes the nodes of many sensors without running their daemons. A sensor is a member of a private
// `log` channel that has the role `send` and was joined with carry=false. Its key derives from its
// number. sensors.py drives this program.
//
//   bench_sensors ids COUNT
//       Prints the DIDs of the sensors 0 to COUNT - 1.
//   bench_sensors send CONTROL.car HEADS.car OUT.car
//       Reads lines `SENSOR TIME_MS JSON`, and writes one node per line for `channel.import`.
//       CONTROL.car is an export of the channel. HEADS.car keeps each sensor's last node between
//       runs, and is created if it is missing.
#include <sodium.h>

#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>

#include "access/admin_list.h"
#include "access/body.h"
#include "access/membership.h"
#include "base/files.h"
#include "engine/channel/stamps.h"
#include "engine/lists/periods.h"
#include "engine/lists/side_list.h"
#include "ipld/car.h"
#include "ipld/dag_json.h"
#include "types/log.h"

namespace ptwop {
namespace {

class SodiumEntropy final : public Entropy {
 public:
  void fill(unsigned char* out, size_t size) override { randombytes_buf(out, size); }
};

access::Identity sensor_identity(uint64_t sensor) {
  return *access::Identity::from_seed(ipld::sha256("sensor " + std::to_string(sensor)));
}

/// A file in the form of `channel.export`.
struct Export {
  Bytes manifest;
  std::vector<list::Node> nodes;
};

Result<Export> read_export(const std::string& path) {
  PTWOP_TRY(auto file, files::Input::open(path));
  ipld::CarReader car([&](char* to, size_t size) { return file.read(to, size); });
  PTWOP_CHECK(car.roots());
  Export out;
  while (true) {
    PTWOP_TRY(const auto block, car.next());
    if (!block) return out;
    if (out.manifest.empty())
      out.manifest = block->bytes;
    else if (auto node = list::decode(block->bytes))  // The block with the file's length is none.
      out.nodes.push_back(std::move(*node));
  }
}

/// Writes a file for `channel.import`. It does not state its length, which is optional.
class ExportWriter {
 public:
  ExportWriter(const std::string& path, BytesView manifest) : path_(path), file_(path) {
    file_ << ipld::car_header({ipld::Cid::of(manifest)});
    add(ipld::Cid::of(manifest), manifest);
  }
  void add(const ipld::Cid& cid, BytesView block) {
    Bytes section;
    ipld::append_car_block(section, cid, block);
    file_ << section;
  }
  Result<void> finish() {
    file_.close();
    return file_ ? Result<void>() : files::system_error("write", path_);
  }

 private:
  std::string path_;
  std::ofstream file_;
};

/// Builds the nodes that engine::Writer builds on a sensor.
class Sensors {
 public:
  explicit Sensors(access::Manifest manifest) : membership_(std::move(manifest)) {}

  /// Applies the control lists among `nodes`, as every sensor does.
  Result<void> load_control(const std::vector<list::Node>& nodes) {
    const access::Identity stranger = access::Identity::make(entropy_);
    std::map<list::ListId, std::optional<list::At>> grants;
    for (const list::Node& node : nodes) {
      if (!node.list.control) continue;
      const auto& grant = grants.try_emplace(node.id, node.grant).first->second;
      PTWOP_TRY(const auto ops, access::unframe_ops(node.body));
      PTWOP_CHECK(membership_.apply(node, ops, grant, stranger));
      control_[node.id] = node.position();
    }
    membership_.evaluate();
    if (!membership_.current_epoch()) return fail(Code::invalid_params, "the channel is public");
    return {};
  }
  void load_heads(const std::vector<list::Node>& nodes) {
    for (const list::Node& node : nodes) heads_[node.list.writer] = node;
  }
  const std::map<list::PublicKey, list::Node>& heads() const { return heads_; }

  /// Appends a `log.add` of the DAG-CBOR `value` to a sensor's list, and to `out`.
  Result<void> send(uint64_t sensor, uint64_t time_ms, BytesView value, ExportWriter& out) {
    if (!identities_.contains(sensor)) identities_.emplace(sensor, sensor_identity(sensor));
    const access::Identity& me = identities_.at(sensor);
    list::Node& head = heads_[me.key()];
    PTWOP_TRY(list::Node node, next_node(me.key(), head, time_ms));
    const access::Epoch& epoch = *membership_.current_epoch();
    node.epoch = epoch.cid;
    node.nonce = entropy_.bytes(access::kNonceBytes);
    const access::Secret key = access::make_body_key(node, epoch.key, entropy_);
    node.body = access::seal_body(node, access::frame_ops({types::log_add_op(value)}, true), key);
    node.signature = me.sign("node", list::encode_unsigned(node));
    const Bytes block = list::encode(node);
    node.cid = ipld::Cid::of(block);
    out.add(node.cid, block);
    head = std::move(node);
    return {};
  }

 private:
  /// Continues the list of `head`, or begins one in a new period. `head` is empty at first.
  Result<list::Node> next_node(const list::PublicKey& writer, const list::Node& head,
                               uint64_t time_ms) {
    list::Node node;
    node.channel = membership_.manifest().cid;
    node.time = std::max(time_ms << 16, head.time) + 1;
    if (head.number && head.time_ms() >= engine::period_start_ms(membership_, time_ms)) {
      node.list = head.list;
      node.number = head.number + 1;
      node.prev = head.cid;
    } else {
      const access::Grant* grant = membership_.write_grant(writer);
      if (!grant) return fail(Code::not_permitted, "{} has no role", access::did_from(writer));
      node.list = new_list(writer);
      node.number = 1;
      node.grant = grant->place.at;
    }
    node.id = list::list_id(node.channel, node.list);
    // A sensor cannot read its own data lists, so it names none of them as seen.
    for (const auto& [id, position] : control_) node.seen.push_back({id, position});
    return node;
  }

  list::ListName new_list(const list::PublicKey& writer) {
    list::ListName name{writer, {}, false};
    do {
      entropy_.fill(name.incarnation.raw.data(), list::Incarnation::kSize);
    } while (engine::may_carry_stamps(name.incarnation) || engine::is_side_list(name, UINT64_MAX) ||
             access::is_admin_list(name));
    return name;
  }

  SodiumEntropy entropy_;
  access::Membership membership_;
  list::ClockMap control_;  ///< The ends of the control lists.
  std::map<uint64_t, access::Identity> identities_;
  std::map<list::PublicKey, list::Node> heads_;
};

Result<void> send_readings(const std::string& control_path, const std::string& heads_path,
                           const std::string& out_path) {
  PTWOP_TRY(const Export control, read_export(control_path));
  PTWOP_TRY(access::Manifest manifest, access::read_manifest(control.manifest));
  Sensors sensors(std::move(manifest));
  PTWOP_CHECK(sensors.load_control(control.nodes));
  if (std::filesystem::exists(heads_path)) {
    PTWOP_TRY(const Export heads, read_export(heads_path));
    sensors.load_heads(heads.nodes);
  }
  ExportWriter out(out_path, control.manifest);
  uint64_t sensor = 0, time_ms = 0;
  for (std::string text; std::getline(std::cin >> sensor >> time_ms, text);) {
    PTWOP_TRY(const json::Value value, json::parse(text));
    PTWOP_TRY(const Bytes cbor, ipld::cbor_from_json(value));
    PTWOP_CHECK(sensors.send(sensor, time_ms, cbor, out));
  }
  if (!std::cin.eof()) return fail(Code::invalid_params, "a line is not SENSOR TIME_MS JSON");
  PTWOP_CHECK(out.finish());
  ExportWriter heads(heads_path, control.manifest);
  for (const auto& [writer, node] : sensors.heads()) heads.add(node.cid, list::encode(node));
  return heads.finish();
}

Result<void> run(const std::vector<std::string>& words) {
  if (sodium_init() < 0) return fail(Code::internal, "libsodium cannot start");
  if (words.size() == 4 && words[0] == "send") return send_readings(words[1], words[2], words[3]);
  if (words.size() != 2 || words[0] != "ids")
    return fail(Code::invalid_params, "usage: ids COUNT, or send CONTROL.car HEADS.car OUT.car");
  const uint64_t count = std::strtoull(words[1].c_str(), nullptr, 10);
  for (uint64_t sensor = 0; sensor < count; ++sensor)
    std::cout << sensor_identity(sensor).did() << '\n';
  return {};
}

}  // namespace
}  // namespace ptwop

int main(int argc, char** argv) {
  std::ios::sync_with_stdio(false);
  const auto done = ptwop::run({argv + 1, argv + argc});
  if (!done) std::cerr << "bench_sensors: " << done.error().message << '\n';
  return done ? 0 : 1;
}
