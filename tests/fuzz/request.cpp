// Any bytes at the socket, through framing, dispatch, the methods and an engine. Whatever was said,
// the next good request is answered.
#include "base/json.h"
#include "daemon.h"

using namespace ptwop;

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static std::unique_ptr<fuzz::Daemon> daemon;
  static int runs = 0;
  if (++runs % 2'000 == 1) {
    daemon.reset();
    daemon = std::make_unique<fuzz::Daemon>();
  }
  const std::string answers = daemon->say(fuzz::view(data, size));
  fuzz::expect(answers.empty() || answers.back() == '\n', "answers are lines");
  if (answers.find("\"at\":") != std::string::npos) fuzz::reached("a committed write");
  for (size_t from = 0, end; from < answers.size(); from = end + 1) {
    end = answers.find('\n', from);
    fuzz::expect(json::parse(std::string_view(answers).substr(from, end - from), 1000).ok(),
                 "each of them JSON");
  }
  const std::string ready =
      daemon->say("{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"system.ready\"}\n");
  fuzz::expect(ready.find("\"result\"") != std::string::npos, "the next good request is answered");
  return 0;
}
