#include "rpc/request.h"

#include <fmt/format.h>

#include <atomic>

#include "base/json_lazy.h"
#include "rpc/first_sync.h"
#include "rpc/reply.h"
#include "rpc/visitors.h"

namespace ptwop::rpc {
namespace {

using json::Kind;

bool is_tokens(const json::Value& value) {
  for (const json::Value& item : json::Items(value))
    if (!item.is(Kind::string)) return false;
  return value.is(Kind::string) || value.is(Kind::array);
}

/// Returns whether `value` has the type, and the type's name for an error.
std::pair<bool, std::string_view> fits(ParamType type, const json::Value& value) {
  switch (type) {
    case ParamType::string:
    case ParamType::secret:
    case ParamType::path:
      return {value.is(Kind::string), "a string"};
    case ParamType::integer:
    case ParamType::moment:
      return {value.is(Kind::integer), "an integer from -2^63 to 2^63-1"};
    case ParamType::span:
      return {value.is(Kind::integer) && value.integer >= 0 && value.integer < int64_t{1} << 53,
              "a duration in milliseconds, from 0 to 2^53-1"};
    case ParamType::boolean:
      return {value.is(Kind::boolean), "true or false"};
    case ParamType::object:
      return {value.is(Kind::object), "an object"};
    case ParamType::array:
      return {value.is(Kind::array), "a list"};
    case ParamType::tokens:
      return {is_tokens(value), "a string or a list of strings"};
    case ParamType::value:
      break;
  }
  return {true, "a value"};
}

size_t index_of(const Method& method, std::string_view name) {
  return std::ranges::find(method.params, name, &Param::name) - method.params.begin();
}

}  // namespace

Result<Bound> bind_params(const Method& method, const json::Value* params,
                          json::Value& positional) {
  Bound bound{};
  if (params && params->is(Kind::array)) {
    if (json::count(*params) > method.params.size())
      return fail(Code::invalid_params, "{} takes at most {} parameters.", method.name,
                  method.params.size());
    positional = json::with_items(*params);
    for (size_t i = 0; i < positional.items.size(); ++i) bound[i] = &positional.items[i];
  } else if (params) {
    // A folded object has more members than any method has parameters, so it is always refused.
    static_assert(kParamsMax <= json::kUnfoldedMembersMax);
    for (const auto& [name, value] : json::Members(*params)) {
      const size_t index = index_of(method, name);
      if (index == method.params.size())
        return fail(Code::invalid_params, "{} has no parameter \"{}\".", method.name, shown(name));
      bound[index] = &value;
    }
  }
  for (size_t i = 0; i < method.params.size(); ++i) {
    const Param& param = method.params[i];
    if (bound[i] && bound[i]->is(Kind::null) && param.type != ParamType::value) bound[i] = nullptr;
    if (!bound[i] && param.required)
      return fail(Code::invalid_params, "{} needs the parameter \"{}\".", method.name, param.name);
    if (!bound[i]) continue;
    if (const auto [ok, words] = fits(param.type, *bound[i]); !ok)
      return fail(Code::invalid_params, "\"{}\" must be {}.", param.name, words);
  }
  return bound;
}

const json::Value* bound_param(const Method& method, const Bound& bound, std::string_view name) {
  const size_t index = index_of(method, name);
  return index < method.params.size() ? bound[index] : nullptr;
}

// --- Later ---------------------------------------------------------------------------------------

Error during_first_sync(Error error) {
  if (error.code != Code::not_found) return error;
  error.message +=
      " The data may not have arrived yet: this replica's first sync has not ended. channel.sync "
      "waits for it.";
  error.data += error.data.empty() ? R"("first_sync":true)" : R"(,"first_sync":true)";
  return error;
}

struct Later::State {
  ~State() {
    if (answered) return;
    fail(ptwop::fail(Code::shutting_down,
                     "The daemon is stopping: the request may or may not have been carried out."));
  }

  void fail(const Error& error) {
    if (!answered.exchange(true)) refuse(error);
  }
  void refuse(Error error) {
    if (first_sync) error = during_first_sync(std::move(error));
    if (visit) error = std::exchange(visit, nullptr)->public_error(std::move(error));
    std::string text;
    if (id) append_error(text, *id, error);
    mailbox->put({std::move(caller), tag, size, std::move(text), error.code});
  }

  void result(std::string_view object) {
    if (answered.exchange(true)) return;
    if (caller->barred(*clock)) return refuse(token_removed());
    if (visit && visit->ended()) return refuse(token_required());
    visit.reset();
    std::string text;
    if (id) {
      constexpr size_t kEnvelopeBytes = 40;
      text.reserve(kEnvelopeBytes + id->size() + object.size());
      begin_result(text, *id);
      text += object;
      text += '}';
    }
    mailbox->put({std::move(caller), tag, size, std::move(text), std::nullopt});
  }

  std::shared_ptr<Mailbox> mailbox;
  std::shared_ptr<Caller> caller;
  const Clock* clock = nullptr;
  Tag tag;
  AnswerSize size;
  std::optional<std::string> id;  ///< Nothing: a notification.
  std::shared_ptr<Visit> visit;   ///< Released with the response.
  bool first_sync = false;
  Interceptor intercept;
  std::atomic<bool> answered{false};
};

void Later::result(std::string_view object) const { state_->result(object); }
bool Later::left() const {
  return state_->caller->left() || (state_->visit && state_->visit->ended());
}
std::shared_ptr<const ClientProbe> Later::probe() const { return state_->caller->probe(); }
bool Later::cancelled() const { return state_->caller->cancelled(); }
bool Later::behind() const { return state_->caller->behind(); }
bool Later::answered() const { return state_->answered; }
void Later::fail(const Error& error) const {
  if (state_->intercept && std::exchange(state_->intercept, nullptr)(*this, error)) return;
  state_->fail(error);
}
void Later::answer(const Result<void>& outcome, std::string_view object) const {
  outcome.ok() ? result(object) : fail(outcome.error());
}

void Later::answer(const Result<std::string>& object) const {
  object.ok() ? result(*object) : fail(object.error());
}

// --- Request -------------------------------------------------------------------------------------

Backend::Reader Request::reader() const {
  if (!visit_) return backend.read;
  return std::bind_front(backend.read_for_visitor, visit_->client());
}

std::string& Request::result() {
  if (call_.id) begin_result(call_.out, *call_.id);
  return call_.out;
}

Later Request::later(AnswerSize size) {
  later_ = size;
  const auto state = resumed_ ? resumed_->state_ : std::make_shared<Later::State>();
  if (!resumed_) {
    state->mailbox = mailbox_;
    state->caller = call_.caller;
    state->clock = backend.clock;
    state->tag = call_.tag;
    state->size = size;
    state->id = call_.id;
    state->visit = visit_;
  }
  state->first_sync = is_in_first_sync();
  if (retries_) state->intercept = first_sync_.interceptor(*this);
  return Later(state);
}

std::string Request::client() const {
  const Caller& caller = *call_.caller;
  if (caller.token())
    return fmt::format("an HTTP client with the token \"{}\"", caller.token()->name);
  return caller.pid() ? fmt::format("process {}", caller.pid()) : "a process in another container";
}

engine::ChannelRef Request::named_channel() const {
  const json::Value* const name = bound_param(call_.method, bound_, "channel");
  if (!name || backend.phase != Phase::ready || bound_param(call_.method, bound_, "tx"))
    return nullptr;
  return backend.directory->find(name->text);
}

bool Request::is_in_first_sync() const {
  const engine::ChannelRef found = named_channel();
  return found && lacks_first_sync(backend, *found);
}

bool Request::awaits_first_sync(const engine::ChannelView& channel) const {
  if (!call_.method.first_sync || !lacks_first_sync(backend, channel)) return false;
  const json::Value* const stale = bound_param(call_.method, bound_, "stale");
  const json::Value* const tx = bound_param(call_.method, bound_, "tx");
  // A transaction has waited when it began.
  return !(stale && stale->boolean) && (!tx || tx->text.empty());
}

void Request::wait_if_absent(const engine::ChannelRef& channel) {
  if (!awaits_first_sync(*channel)) return;
  incomplete_ = channel;
  retries_ = true;
}

}  // namespace ptwop::rpc
