#include "lane/session.h"

#include <sodium.h>

#include <algorithm>
#include <cassert>
#include <utility>

namespace ptwop::lane {
namespace {

using access::Secret;

constexpr std::string_view kMagic("ptwopst\x01", 8);
constexpr size_t kKeyBytes = crypto_scalarmult_BYTES;
constexpr size_t kKnockBytes = 16;
constexpr size_t kCallBytes = kMagic.size() + kKeyBytes + kKnockBytes;
constexpr size_t kTagBytes = crypto_aead_chacha20poly1305_ietf_ABYTES;
constexpr size_t kProofBytes = PublicKey::kSize + access::Signature::kSize;
constexpr size_t kAnswerBytes = kKeyBytes + kProofBytes + kTagBytes;
constexpr size_t kLengthBytes = 4;
constexpr size_t kCreditBytes = 4;
constexpr char kMessage = 1, kCredit = 2, kPing = 3, kPong = 4;
constexpr char kContext[crypto_kdf_CONTEXTBYTES + 1] = "ptwopst1";
enum KeyId : uint64_t { kAnswerKey = 1, kProofKey, kDialled, kAccepted, kBinding };

static_assert(crypto_kdf_KEYBYTES == 32 && crypto_aead_chacha20poly1305_ietf_KEYBYTES == 32);

// Empty messages are not free.
constexpr size_t cost(size_t message_bytes) { return message_bytes + 64; }

Error bad(const char* kind) { return fail(Code::not_permitted, kind); }

Bytes hashed(BytesView bytes, size_t size, BytesView key) {
  Bytes out(size, '\0');
  crypto_generichash(u8(out), size, u8(bytes), bytes.size(), key.empty() ? nullptr : u8(key),
                     key.size());
  return out;
}

BytesView view(const auto& array) {
  return {reinterpret_cast<const char*>(array.data()), array.size()};
}

Knock knock_from(BytesView domain, BytesView secret) {
  Knock out;
  const Bytes hash = hashed(Bytes(domain) + Bytes(secret), out.size(), {});
  std::copy(hash.begin(), hash.end(), out.begin());
  return out;
}

Bytes nonce_of(uint64_t count) { return Bytes(4, '\0') + be64(count); }

void seal_to(Bytes& out, BytesView plain, BytesView clear, uint64_t count, const uint8_t* key) {
  const size_t at = out.size();
  out.resize(at + plain.size() + kTagBytes);
  crypto_aead_chacha20poly1305_ietf_encrypt(u8(out) + at, nullptr, u8(plain), plain.size(),
                                            u8(clear), clear.size(), nullptr, u8(nonce_of(count)),
                                            key);
}

std::optional<Bytes> unseal(BytesView sealed, BytesView clear, uint64_t count, const uint8_t* key) {
  if (sealed.size() < kTagBytes) return std::nullopt;
  Bytes plain(sealed.size() - kTagBytes, '\0');
  if (crypto_aead_chacha20poly1305_ietf_decrypt(u8(plain), nullptr, nullptr, u8(sealed),
                                                sealed.size(), u8(clear), clear.size(),
                                                u8(nonce_of(count)), key) != 0)
    return std::nullopt;
  return plain;
}

Secret derive(KeyId id, const Secret& master) {
  Secret out(kKeyBytes);
  crypto_kdf_derive_from_key(out.data(), out.size(), id, kContext, master.data());
  return out;
}

}  // namespace

Knock knock_of(const PublicKey& identity) {
  return knock_from(BytesView("ptwop/knock/identity/1", 23), identity.view());
}
Knock knock_of(const ipld::Cid& channel) {
  return knock_from(BytesView("ptwop/knock/channel/1", 22), channel.bytes());
}
std::string name_of(const Knock& knock) {
  return base64url(hashed(BytesView("ptwop/knock/name/1", 19), 16, view(knock)));
}

SecureSession::SecureSession(const access::Identity& me, bool dialler, Entropy& entropy,
                             uint64_t now_ms)
    : me_(&me),
      dialler_(dialler),
      state_(dialler ? State::called : State::knocked),
      ephemeral_secret_(Secret::drawn(kKeyBytes, entropy)),
      began_ms_(now_ms),
      heard_ms_(now_ms),
      asked_ms_(now_ms) {
  crypto_scalarmult_base(ephemeral_.data(), ephemeral_secret_.data());
}

SecureSession SecureSession::dial(const access::Identity& me, const Knock& knock,
                                  std::optional<PublicKey> expected, Entropy& entropy,
                                  uint64_t now_ms) {
  SecureSession s(me, true, entropy, now_ms);
  s.knock_ = knock;
  s.expected_ = std::move(expected);
  s.transcript_ = Bytes(kMagic) + Bytes(view(s.ephemeral_));
  s.transcript_ += hashed(s.transcript_, kKnockBytes, view(knock));
  s.handshake_out_ = s.transcript_;
  return s;
}

SecureSession SecureSession::accept(const access::Identity& me, Answers answers, Entropy& entropy,
                                    uint64_t now_ms) {
  SecureSession s(me, false, entropy, now_ms);
  s.answers_ = std::move(answers);
  return s;
}

// --- the handshake -------------------------------------------------------------------------------

size_t SecureSession::expected_bytes() const {
  assert(state_ != State::open);
  if (state_ == State::knocked) return kCallBytes;
  return state_ == State::called ? kAnswerBytes : kProofBytes + kTagBytes;
}

// Both sides have both ephemeral keys and the knock's secret: keys follow.
Result<void> SecureSession::agree(BytesView other, const Knock& knock) {
  Secret shared(crypto_scalarmult_BYTES);
  if (crypto_scalarmult(shared.data(), ephemeral_secret_.data(), u8(other)) != 0)
    return bad("forged");
  transcript_ += dialler_ ? other : view(ephemeral_);
  transcript_ += view(knock);
  transcript_ = hashed(transcript_, 32, {});
  master_ = Secret(kKeyBytes);
  crypto_generichash(master_.data(), master_.size(), u8(BytesView(transcript_)), transcript_.size(),
                     shared.data(), shared.size());
  ephemeral_secret_ = {};
  return {};
}

Bytes SecureSession::prove(char role, const PublicKey* other) const {
  Bytes covered = role + transcript_ + Bytes(me_->key().view());
  if (other) covered += other->view();
  return Bytes(me_->key().view()) + Bytes(me_->sign("stream", covered).view());
}

Result<void> SecureSession::check_proof(BytesView plain, char role, const PublicKey* other) {
  peer_ = PublicKey::from(plain);
  const auto signature = access::Signature::from(plain.substr(PublicKey::kSize));
  Bytes covered = role + transcript_ + Bytes(peer_.view());
  if (other) covered += other->view();
  if ((expected_ && *expected_ != peer_) || peer_ == me_->key()) return bad("stranger");
  if (!access::verify(peer_, "stream", covered, signature)) return bad("forged");
  return {};
}

Result<void> SecureSession::on_call(BytesView message) {
  const BytesView before = message.substr(0, kCallBytes - kKnockBytes);
  const BytesView given = message.substr(kCallBytes - kKnockBytes);
  if (!message.starts_with(kMagic)) return bad("stranger");
  const Knock* knock = answers_([&](const Knock& ours) {
    const Bytes right = hashed(before, kKnockBytes, view(ours));
    return sodium_memcmp(right.data(), given.data(), kKnockBytes) == 0;
  });
  if (!knock) return bad("stranger");
  answers_ = nullptr;
  transcript_ = Bytes(message);
  PTWOP_CHECK(agree(before.substr(kMagic.size()), *knock));
  asked_ms_ = heard_ms_;
  handshake_out_ = Bytes(view(ephemeral_));
  seal_to(handshake_out_, prove('a', nullptr), {}, 0, derive(kAnswerKey, master_).data());
  state_ = State::proving;
  return {};
}

Result<void> SecureSession::on_answer(BytesView message) {
  PTWOP_CHECK(agree(message.substr(0, kKeyBytes), knock_));
  const auto plain = unseal(message.substr(kKeyBytes), {}, 0, derive(kAnswerKey, master_).data());
  if (!plain) return bad("forged");
  PTWOP_CHECK(check_proof(*plain, 'a', nullptr));
  seal_to(handshake_out_, prove('d', &peer_), {}, 0, derive(kProofKey, master_).data());
  open();
  return {};
}

Result<void> SecureSession::on_proof(BytesView message) {
  const auto plain = unseal(message, {}, 0, derive(kProofKey, master_).data());
  if (!plain) return bad("forged");
  PTWOP_CHECK(check_proof(*plain, 'd', &me_->key()));
  open();
  return {};
}

void SecureSession::open() {
  seal_key_ = derive(dialler_ ? kDialled : kAccepted, master_);
  open_key_ = derive(dialler_ ? kAccepted : kDialled, master_);
  binding_ = Bytes(BytesView(derive(kBinding, master_)));
  master_ = {};
  round_trip_ms_ = heard_ms_ - asked_ms_;
  transcript_.clear();
  state_ = State::open;
}

// --- frames --------------------------------------------------------------------------------------

Result<void> SecureSession::feed(BytesView bytes, uint64_t now_ms) {
  heard_ms_ = now_ms;
  pinged_ms_ = unanswered_ms_ = 0;
  // Before the proof no more is kept than the next step needs; afterwards a frame at most.
  const auto fill = [&](size_t size) {
    if (in_.size() < size) {
      const size_t take = std::min(size - in_.size(), bytes.size());
      in_ += bytes.substr(0, take);
      bytes.remove_prefix(take);
    }
    return in_.size() >= size;
  };
  while (state_ != State::open) {
    if (!fill(expected_bytes())) return {};
    const Bytes step = std::exchange(in_, {});
    PTWOP_CHECK(state_ == State::knocked  ? on_call(step)
                : state_ == State::called ? on_answer(step)
                                          : on_proof(step));
  }
  for (;;) {
    if (in_.empty()) frame_ms_ = now_ms;
    if (!fill(kLengthBytes)) return {};
    const size_t length = read_be32(in_);
    if (length < kTagBytes + 1 || length > kTagBytes + 1 + kMessageBytesMax)
      return bad("oversized");
    if (!fill(kLengthBytes + length)) return {};
    const auto plain = unseal(BytesView(in_).substr(kLengthBytes),
                              BytesView(in_).substr(0, kLengthBytes), opened_++, open_key_.data());
    in_.clear();
    if (in_.capacity() > 64 << 10) in_.shrink_to_fit();
    if (!plain) return bad("damaged");
    PTWOP_CHECK(on_frame(*plain));
  }
}

Result<void> SecureSession::on_frame(BytesView plain) {
  const BytesView payload = plain.substr(1);
  switch (plain[0]) {
    case kMessage:
      if (cost(payload.size()) > may_receive_) return bad("flooded");
      may_receive_ -= std::min(cost(payload.size()), may_receive_);
      received_.emplace_back(payload);
      got_message_ = true;
      return {};
    case kCredit:
      if (payload.size() != kCreditBytes || read_be32(payload) > kWindowBytes - may_send_)
        return bad("damaged");
      may_send_ += read_be32(payload);
      return {};
    case kPing:
    case kPong:
      if (!payload.empty()) return bad("damaged");
      pong_due_ |= plain[0] == kPing;
      return {};
    default:
      return bad("damaged");
  }
}

void SecureSession::seal_frame(Bytes& out, char kind, BytesView payload) {
  Bytes length;
  append_be32(length, static_cast<uint32_t>(1 + payload.size() + kTagBytes));
  out += length;
  Bytes plain;
  plain.reserve(1 + payload.size());
  plain += kind;
  plain += payload;
  seal_to(out, plain, length, sealed_++, seal_key_.data());
}

bool SecureSession::send(uint64_t ticket, Bytes message, bool urgent) {
  Queue& queue = urgent ? urgent_ : bulk_;
  if (state_ != State::open || message.size() > kMessageBytesMax ||
      queue.bytes + cost(message.size()) > (urgent ? kUrgentBytesMax : kBulkBytesMax))
    return false;
  queue.bytes += cost(message.size());
  queue.items.emplace_back(ticket, std::move(message));
  return true;
}

void SecureSession::consumed(size_t message_bytes) { to_credit_ += cost(message_bytes); }

void SecureSession::write(Bytes& out, size_t bytes_max) {
  out += std::exchange(handshake_out_, {});
  if (state_ != State::open) return;
  if (std::exchange(ping_due_, false)) seal_frame(out, kPing, {});
  if (std::exchange(pong_due_, false)) seal_frame(out, kPong, {});
  if (to_credit_ >= kWindowBytes / 4) {
    Bytes credit;
    append_be32(credit, static_cast<uint32_t>(to_credit_));
    may_receive_ += std::exchange(to_credit_, 0);
    seal_frame(out, kCredit, credit);
  }
  while (out.size() < bytes_max) {
    Queue& queue = urgent_.items.empty() ? bulk_ : urgent_;
    if (queue.items.empty() || cost(queue.items.front().second.size()) > may_send_) return;
    const auto [ticket, message] = std::move(queue.items.front());
    queue.items.pop_front();
    queue.bytes -= cost(message.size());
    may_send_ -= cost(message.size());
    seal_frame(out, kMessage, message);
    sent_.push_back(ticket);
    wrote_message_ = true;
  }
}

std::vector<uint64_t> SecureSession::take_unsent() {
  std::vector<uint64_t> tickets;
  for (Queue* queue : {&urgent_, &bulk_}) {
    for (const auto& [ticket, message] : queue->items) tickets.push_back(ticket);
    *queue = {};
  }
  return tickets;
}

Result<void> SecureSession::tick(uint64_t now_ms) {
  if (state_ != State::open) {
    if (now_ms - began_ms_ >= kHandshakeMs) return fail(Code::timed_out, "late");
    return {};
  }
  if (wrote_message_ && !unanswered_ms_) unanswered_ms_ = now_ms;
  if (wrote_message_ || got_message_ || !in_.empty()) message_ms_ = now_ms;
  wrote_message_ = got_message_ = false;
  if (pinged_ms_ && now_ms - pinged_ms_ >= kPongMs) return fail(Code::timed_out, "silent");
  const bool is_overdue = unanswered_ms_ && now_ms - unanswered_ms_ >= kPingMs;
  if (!pinged_ms_ && (is_overdue || now_ms - heard_ms_ >= (in_.empty() ? kIdlePingMs : kPingMs))) {
    pinged_ms_ = now_ms;
    ping_due_ = true;
  }
  if (!in_.empty() && heard_ms_ > reported_ms_ && now_ms - reported_ms_ >= kProgressMs) {
    reported_ms_ = now_ms;
    pong_due_ = true;
  }
  return {};
}

bool SecureSession::is_receiving_slowly(uint64_t now_ms) const {
  constexpr uint64_t kFrameMsMin = 250, kFrameMsMax = 600'000;
  return established() && !in_.empty() && !pinged_ms_ && now_ms - frame_ms_ >= kFrameMsMin &&
         now_ms - frame_ms_ < kFrameMsMax;
}

}  // namespace ptwop::lane
