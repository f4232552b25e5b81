// Any bytes as messages of those with whom a replica decides on one order: what is accepted encodes
// to the same bytes, and whatever others say, what was decided stays.
#include "fuzz.h"
#include "raft/core.h"

using namespace ptwop;
using namespace ptwop::raft;

namespace {

Id id(uint8_t number) {
  Id out;
  out.raw[0] = number;
  return out;
}

}  // namespace

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  Core core({.me = id(1),
             .persistent = {},
             .members = {{id(1), id(2), id(3)}, {}},
             .applied = 0,
             .log = Log(),
             .seed = 1});
  std::vector<Entry> decided;
  BytesView rest = fuzz::view(data, size);
  while (rest.size() > 2) {
    const auto from = static_cast<uint8_t>(2 + (rest[0] & 1));
    const size_t length = std::min<size_t>(static_cast<uint8_t>(rest[1]), rest.size() - 2);
    const BytesView bytes = rest.substr(2, length);
    rest.remove_prefix(2 + length);
    auto message = decode(bytes);
    if (message) {
      fuzz::expect(encode(*message) == bytes, "a message has one encoding");
      message->from = id(from);
      message->to = id(1);
      core.receive(std::move(*message));
    } else if (length == 0) {
      core.campaign();
    } else {
      core.tick();
      core.propose(Bytes(bytes), length);
    }
    for (Entry& entry : core.take().committed) {
      fuzz::expect(entry.at.index == decided.size() + 1, "all is applied once, and in order");
      decided.push_back(std::move(entry));
      fuzz::reached("a committed entry");
    }
  }
  return 0;
}
