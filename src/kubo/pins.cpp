#include "kubo/pins.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace ptwop::kubo {
namespace {
constexpr size_t kWaitingMax = 10'000;
/// Kubo reads all that a new pin names, and waits for others to bring what it has not got…
constexpr uint64_t kAddMs = 60'000;
/// …but only what is new where one takes another's place: what is missing there, a garbage
/// collection took, and whoever wished for the pin puts it again. A slow disk is given more time.
constexpr uint64_t kUpdateMsMax = 640'000, kUpdateLessMs = 1'000;
}  // namespace

void Pins::add(const ipld::Cid& last, const ipld::Cid& next) {
  // a → b and then b → c, neither begun, is a → c: a long time without Kubo leaves one wish a
  // channel.
  const size_t begun = in_flight_ ? 1 : 0;
  for (size_t i = begun; last && i < waiting_.size(); ++i) {
    if (waiting_[i].next == last) {
      waiting_[i].next = next;
      return;
    }
  }
  if (waiting_.size() >= kWaitingMax) {
    log::warn("kubo", "too many pins are waiting; one was dropped", {{"cid", next.text()}});
    return;
  }
  waiting_.push_back({last, next});
  send_next();
}

void Pins::set_ready(bool ready) {
  ready_ = ready;
  if (!ready && in_flight_) api_.cancel(std::exchange(in_flight_, 0));
  send_next();
}

void Pins::send_next() {
  if (!ready_ || in_flight_ || waiting_.empty()) return;
  const Wish& wish = waiting_.front();
  if (wish.next) return send(Step::ask);
  if (wish.last) return send(Step::remove);
  waiting_.pop_front();
  send_next();
}

void Pins::send(Step step) {
  const Wish& wish = waiting_.front();
  // Each new root would be announced to the network, and the daemon says itself where it is.
  static const std::string kQuietly = "&fast-provide-root=false&fast-provide-dag=false";
  Call call{.timeout_ms = std::max(update_ms_, kAddMs), .tells_timeout = true};
  switch (step) {
    case Step::ask:
      call.path = "pin/ls?type=recursive&arg=" + wish.next.text();
      call.timeout_ms = kAddMs;
      break;
    case Step::look:
      call.path = "dag/stat?progress=false&offline=true&arg=" + wish.next.text();
      call.optional = true;
      break;
    case Step::update:
      call.path = "pin/update?arg=" + wish.last.text() + "&arg=" + wish.next.text() +
                  "&unpin=true" + kQuietly;
      call.timeout_ms = update_ms_;
      break;
    case Step::add:
      call.path = "pin/add?recursive=true&arg=" + wish.next.text() + kQuietly;
      break;
    case Step::remove:
      call.path = "pin/rm?recursive=true&arg=" + wish.last.text();
      break;
  }
  in_flight_ = api_.start(std::move(call), std::bind_front(&Pins::on_answer, this, step));
}

void Pins::on_answer(Step step, const Result<Bytes>& body) {
  in_flight_ = 0;
  // The wish stays the first; set_ready follows when Kubo is there again, or the next wish repeats
  // it.
  if (!body && body.error().code == Code::kubo_offline) return;
  const Wish& wish = waiting_.front();
  const bool late = !body && body.error().code == Code::timed_out;
  if (step != Step::ask && step != Step::remove)
    update_ms_ =
        std::clamp(late ? update_ms_ * 2 : update_ms_ - kUpdateLessMs, kUpdateMs, kUpdateMsMax);
  switch (step) {
    case Step::ask:
      pinned_ = body.ok();
      if (pinned_) return send(Step::look);
      if (late) return put_off();
      if (!error_says(body, "is not pinned")) return finish(step, false);
      return send(wish.last && wish.last != wish.next ? Step::update : Step::add);
    case Step::look:
      if (error_says(body, "not find") || error_says(body, "not found")) return finish(step, false);
      // Where Kubo cannot look through all of it in time, or at all, that it is pinned has to do.
      return pinned_ ? finish(step, true) : put_off();
    case Step::update:
    case Step::add:
      if (late) return send(Step::look);  // a block is missing, or the disk is slow
      // It refuses to update where `last` is not pinned (another repository, a collection by hand).
      if (!body && step == Step::update) return send(Step::add);
      return finish(step, body.ok());
    case Step::remove:
      return finish(step, body.ok());
  }
}

// Until others had their turn. It is given more time then.
void Pins::put_off() {
  waiting_.push_back(waiting_.front());
  waiting_.pop_front();
  send_next();
}

void Pins::finish(Step step, bool ok) {
  const Wish done = waiting_.front();
  waiting_.pop_front();
  if (!ok && done.next) log::debug("kubo", "a pin was not changed", {{"cid", done.next.text()}});
  if (done.next) told_(done.next, ok);
  // Pinned another way than by pin/update: `last` is still to be released, if it is pinned at all.
  if (ok && done.next && step != Step::update && done.last && done.last != done.next)
    waiting_.push_front({done.last, {}});
  send_next();
}

}  // namespace ptwop::kubo
