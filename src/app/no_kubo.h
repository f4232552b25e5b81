// The ports of an engine that works on its store alone.
#pragma once
#include "engine/common/ports.h"

namespace ptwop::app {

class NoKubo final : public engine::Gossip, public engine::BlockStore {
  void subscribe(const ipld::Cid&) override {}
  void unsubscribe(const ipld::Cid&) override {}
  void publish(const ipld::Cid&, Bytes) override {}
  void put(uint64_t, std::vector<engine::Block>) override {}
  void get(const ipld::Cid&) override {}
  void pin(const ipld::Cid&, const ipld::Cid&) override {}
  void unpin(const ipld::Cid&) override {}
  void remove(std::vector<ipld::Cid>) override {}
};

}  // namespace ptwop::app
