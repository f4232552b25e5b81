#include "sql/common/attempts.h"

#include <fmt/format.h>

#include "ipld/cid.h"

namespace ptwop::sqldb {
namespace {

constexpr std::string_view kFailedData = R"("failed_before":true)";
/// Limits the work of one call, which has to try the keys in order.
constexpr int kLastKey = 8;
/// A derived key is this mark, its number as one digit, and its family.
constexpr char kDerived = '\x01';
constexpr size_t kFamilyBytes = 48;
/// Lets the event loop notice a connection that was closed right after its request.
constexpr uint64_t kHangUpMs = 50;

/// Returns 0 for a client's own key.
int number_of(std::string_view key) {
  return key.size() == 2 + kFamilyBytes && key[0] == kDerived ? key[1] - '0' : 0;
}

struct Attempts {
  const SqlPorts& ports;
  SqlTask task;
  std::function<void(SqlTask)> run;
};

void run_with_key(const std::shared_ptr<const Attempts>& attempts, int number);

/// Every derived key needs a new probe: the client may have left and retried since the last one.
void run_if_client_waits(const std::shared_ptr<const Attempts>& attempts, int number) {
  const auto proceed = [attempts, number](bool waits) {
    if (!waits || attempts->task.client_left()) return attempts->task.done(failed_before());
    run_with_key(attempts, number);
  };
  attempts->task.probe_client ? (*attempts->task.probe_client)(proceed) : proceed(true);
}

void run_with_key(const std::shared_ptr<const Attempts>& attempts, int number) {
  SqlTask task = attempts->task;
  task.client_left = nullptr;
  if (number > 0) {
    task.request = fmt::format("{}{}{}", kDerived, number, key_family(task.request));
    task.start_waiting(attempts->ports.clock.mono_ms());
  }
  task.done = [attempts, number](const Result<std::string>& response) {
    if (response || response.error().data != kFailedData || number == kLastKey)
      return attempts->task.done(response);
    attempts->ports.after(number == 0 ? kHangUpMs : 0,
                          [attempts, number] { run_if_client_waits(attempts, number + 1); });
  };
  attempts->run(std::move(task));
}

}  // namespace

Error failed_before() {
  return {Code::invalid_params,
          "An attempt with this \"request\" has failed before, so this one wrote nothing. To learn "
          "the outcome, send it again, and wait for the response.",
          std::string(kFailedData)};
}

bool records_failure(std::string_view key) { return number_of(key) != kLastKey; }

std::string key_family(std::string_view key) {
  if (key.empty()) return {};
  return number_of(key) > 0 ? std::string(key.substr(2))
                            : hex(ipld::sha256(key)).substr(0, kFamilyBytes);
}

void run_attempts(const SqlPorts& ports, SqlTask task, std::function<void(SqlTask)> run) {
  run_with_key(std::make_shared<const Attempts>(Attempts{ports, std::move(task), std::move(run)}),
               0);
}

}  // namespace ptwop::sqldb
