#include "app/succession.h"

#include "app/identity_file.h"
#include "app/no_kubo.h"
#include "base/log.h"
#include "engine/engine.h"
#include "store/rocks_store.h"
#include "store/store_key.h"

namespace ptwop::app {
namespace {

Result<void> hand_over(const store::DataFolder& folder, BytesView key,
                       const access::Identity& identity, const list::PublicKey& next, Clock& clock,
                       Entropy& entropy) {
  PTWOP_TRY(const auto store, store::open_store(folder, {.key = key}));
  PTWOP_TRY(access::Identity own, access::Identity::from_seed(identity.seed()));
  NoKubo none;
  engine::Engine engine({*store, none, none, clock, entropy}, std::move(own));
  PTWOP_CHECK(engine.open(folder.has(store::kRestored)));
  Result<bool> handed = false;
  engine.hand_over(next, [&](Result<bool> done) { handed = std::move(done); });
  engine.turn();
  PTWOP_CHECK(handed);
  return {};
}

}  // namespace

Result<access::Identity> succeed(const store::DataFolder& folder, access::Identity identity,
                                 const std::optional<access::Secret>& passphrase, Clock& clock,
                                 Entropy& entropy) {
  PTWOP_TRY(auto next, read_successor(folder, identity));
  if (!next) return identity;
  PTWOP_TRY(const access::Secret key, store::load_store_key(folder, identity, entropy));
  if (const auto handed = hand_over(folder, key, identity, next->key(), clock, entropy); !handed) {
    log::error("app",
               "key rotation failed and is retried at the next start: " + handed.error().message,
               {{"identity", identity.did()}});
    return identity;
  }
  PTWOP_CHECK(store::share_store_key(folder, key, identity.key(), next->key()));
  PTWOP_CHECK(put_in_place(folder, *next, passphrase, entropy));
  log::info("app", "key rotation complete: the new identity replaced the old one",
            {{"identity", next->did()}, {"old", identity.did()}});
  return std::move(*next);
}

}  // namespace ptwop::app
