// A disk that goes on showing one moment to whoever reads it while others write.
#pragma once
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "disk.h"

namespace ptwop::sim {

class Moments final : public Disk {
 public:
  using Disk::Disk;
  std::shared_ptr<const engine::StoreReader> as_now() const override {
    const auto moment = std::make_shared<Moment>(*this);
    moments_.push_back(moment);
    return moment;
  }
  Result<void> commit(engine::Changes changes, bool sync) override {
    for (const auto& weak : std::exchange(moments_, {}))
      if (const auto moment = weak.lock()) moment->keep();
    if (committing) committing(changes);
    return Disk::commit(std::move(changes), sync);
  }
  /// Unlike `committed`, it also sees the commit in which the process dies.
  std::function<void(const engine::Changes&)> committing;

 private:
  class Moment final : public engine::StoreReader {
   public:
    explicit Moment(const Disk& disk) : disk_(&disk) {}
    void keep() { disk_ = &kept_.emplace(*disk_); }
    Result<std::optional<Bytes>> get(engine::Table table, BytesView key,
                                     engine::ReadMode mode) const override {
      return disk_->get(table, key, mode);
    }
    Result<void> scan(engine::Table table, BytesView from, BytesView until, bool reverse,
                      const Visit& visit) const override {
      return disk_->scan(table, from, until, reverse, visit);
    }

   private:
    std::optional<Disk> kept_;
    const Disk* disk_;
  };
  mutable std::vector<std::weak_ptr<Moment>> moments_;
};

}  // namespace ptwop::sim
