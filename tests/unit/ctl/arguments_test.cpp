#include "ctl/arguments.h"

#include <doctest/doctest.h>

#include <map>
#include <vector>

#include "ctl/command.h"
#include "ctl/schemas.h"
#include "ctl/values.h"

using namespace ptwop;
using namespace ptwop::ctl;

namespace {

class FakeInput final : public Input {
 public:
  std::map<std::string, std::string> files;
  std::string standard;
  Result<std::string> file(const std::string& path) override {
    if (files.contains(path)) return files[path];
    return fail(Code::invalid_params, "no such file");
  }
  Result<std::string> standard_input() override { return standard; }
};

FakeInput typed;

Result<json::Value> read(std::string_view method, const std::vector<Word>& words,
                         ValueAs as = ValueAs::json_or_text) {
  return read_arguments(*rpc::find_method(method), words, as, typed);
}

/// The parameters as JSON, or "wrong".
std::string params(std::string_view method, const std::vector<Word>& words,
                   ValueAs as = ValueAs::json_or_text) {
  const auto result = read(method, words, as);
  return result ? to_json(*result) : "wrong";
}

std::string command_error(const std::vector<Word>& words) {
  const auto result = find_command(words);
  return result ? "" : result.error().message;
}

}  // namespace

TEST_CASE("words fill what was not set by name, in order") {
  CHECK(params("kv.put", {{"notes"}, {"k"}, {"v"}}) ==
        R"({"channel":"notes","key":"k","value":"v"})");
  CHECK(params("kv.put", {{"value=v"}, {"notes"}, {"k"}}) ==
        R"({"channel":"notes","key":"k","value":"v"})");
  CHECK(params("count.add", {{"visits"}, {"by=5"}}) == R"({"channel":"visits","by":5})");
  CHECK(params("count.add", {{"visits"}, {"key=clicks"}, {"by=-5"}}) ==
        R"({"channel":"visits","key":"clicks","by":-5})");
  CHECK(params("system.info", {}) == "{}");
}

TEST_CASE("a word without a name is refused if it would fill an optional parameter of a write") {
  CHECK(params("kv.put", {{"c"}, {"k"}, {"Room"}, {"12"}}) == "wrong");
  CHECK(params("kv.put", {{"c"}, {"k"}, {"Room", true}, {"12", true}}) == "wrong");
  CHECK(params("kv.put", {{"c"}, {"k"}, {"ttl_ms=12"}, {"Room"}, {"b"}}) == "wrong");
  CHECK(params("kv.del", {{"c"}, {"Room"}, {"12"}}) == "wrong");
  CHECK(params("log.add", {{"c"}, {"door"}, {"open"}}) == "wrong");
  CHECK(params("count.add", {{"visits"}, {"5"}}) == "wrong");
  CHECK(params("channel.create", {{"c"}, {"kv"}, {"true"}}) == "wrong");
  CHECK(params("channel.join", {{"/ptwop/x"}, {"my"}, {"notes"}}) == "wrong");
  CHECK(params("kv.put", {{"c"}, {"k"}, {"v"}, {"ttl_ms=12"}}) != "wrong");
  CHECK(params("kv.list", {{"c"}, {"prefix"}}) != "wrong");
  CHECK(params("raft.lock", {{"c"}, {"job"}, {"10s"}}) != "wrong");
  CHECK(params("channel.join", {{"/ptwop/x"}, {"notes"}}) != "wrong");
  CHECK(params("channel.import", {{"/x.car"}, {"notes"}}) != "wrong");
  CHECK(params("member.name", {{"did:key:x"}, {"laptop"}}) != "wrong");
}

TEST_CASE("every _ms parameter takes a duration") {
  size_t seen = 0;
  for (const rpc::Method& method : rpc::methods())
    for (const rpc::Param& param : method.params) {
      if (!param.name.ends_with("_ms")) continue;
      ++seen;
      CAPTURE(method.name);
      json::Value example = Schemas::get().examples(method.name).at(0).params;
      set(example, param.name, text_value("10m"));
      const auto options = parse_options(*split_words(command_line(method, example)));
      REQUIRE(options);
      const auto back = read(method.name, {options->words.begin() + 2, options->words.end()});
      REQUIRE(back);
      CHECK(member_integer(*back, param.name) == 600'000);
    }
  CHECK(seen > 20);
  const auto ttl = [](const std::string& text) {
    const auto back = read("kv.put", {{"c"}, {"k"}, {"v"}, {"ttl_ms=" + text}});
    return back ? member_integer(*back, "ttl_ms") : -1;
  };
  CHECK(ttl("1500") == 1500);
  CHECK(ttl(" 1500\r") == 1500);
  CHECK(ttl("500ms") == 500);
  for (const char* text : {"", "m", "10M", "1.5h", "1h30m", "-5s", "99999999999999999d"})
    CHECK(ttl(text) == -1);
}

TEST_CASE("only the method's own parameters are names, and -- ends that") {
  CHECK(params("kv.get", {{"notes"}, {"a=b"}}) == R"({"channel":"notes","key":"a=b"})");
  CHECK(params("kv.put", {{"notes"}, {"k"}, {"value=5", true}}) ==
        R"({"channel":"notes","key":"k","value":"value=5"})");
  CHECK(params("kv.put", {{"notes"}, {"k"}, {"value==x"}}) ==
        R"({"channel":"notes","key":"k","value":"=x"})");
  CHECK(params("kv.put", {{"notes"}, {"k"}, {"value="}}) ==
        R"({"channel":"notes","key":"k","value":""})");
}

TEST_CASE("texts are never JSON; values are JSON where they parse") {
  CHECK(params("kv.get", {{"123"}, {"{}"}}) == R"({"channel":"123","key":"{}"})");
  const auto value = [](const char* text) { return params("log.add", {{"c"}, {text}}); };
  CHECK(value("123") == R"({"channel":"c","value":123})");
  CHECK(value("1.0") == R"({"channel":"c","value":1.0})");
  CHECK(value("9223372036854775807") == R"({"channel":"c","value":9223372036854775807})");
  CHECK(value("null") == R"({"channel":"c","value":null})");
  CHECK(value("\"123\"") == R"({"channel":"c","value":"123"})");
  CHECK(value("{\"a\": [1]}") == R"({"channel":"c","value":{"a":[1]}})");
  CHECK(value("{a:1}") == R"({"channel":"c","value":"{a:1}"})");
  for (const char* text : {"1.10", "1234e56", "83e2010", "12345678901234567890", "1e5", "-0", " 42",
                           "42 ", "true ", "1.0e2"}) {
    CAPTURE(text);
    CHECK(value(text) == R"({"channel":"c","value":")" + std::string(text) + "\"}");
  }
  CHECK(value("01") == R"({"channel":"c","value":"01"})");
  CHECK(value("") == R"({"channel":"c","value":""})");
  CHECK(value("\xff") == "wrong");
  CHECK(params("kv.get", {{"c"}, {"\xff"}}) == "wrong");
}

TEST_CASE("--text: text, whatever it looks like") {
  for (const char* text : {"123", "null", "{\"a\":1}", "[1,]", "\"quoted\""}) {
    CAPTURE(text);
    const auto read_back = read("log.add", {{"c"}, {text}}, ValueAs::text);
    REQUIRE(read_back);
    CHECK(read_back->find("value")->text == text);
    CHECK(read_back->find("value")->is(json::Kind::string));
  }
  typed.files = {{"n", "42\r\n"}};
  CHECK(params("log.add", {{"c"}, {"@n"}}, ValueAs::text) == R"({"channel":"c","value":"42"})");
  CHECK(params("kv.get", {{"c"}, {"k"}}, ValueAs::text) == "wrong");
}

TEST_CASE("JSON with a mistake is refused by its place, unless it is said to be text") {
  const char* broken = "{\n  \"a\": [1, 2,]\n}\n";
  typed.files = {{"x", broken}, {"notes.json", "north\n"}, {"version.json", "1.10\n"}};
  for (const Word& word : {Word{"@x"}, Word{broken}}) {
    const auto refused = read("log.add", {{"c"}, word});
    REQUIRE_FALSE(refused);
    CHECK(refused.error().message.find("line 2, column 14") != std::string::npos);
  }
  CHECK(read("log.add", {{"c"}, {broken, true}})->find("value")->text == broken);
  CHECK(read("log.add", {{"c"}, {broken}}, ValueAs::text)->find("value")->text == broken);
  CHECK(params("log.add", {{"c"}, {"@notes.json"}}) == "wrong");
  CHECK(params("log.add", {{"c"}, {"@version.json"}}) == R"({"channel":"c","value":"1.10"})");
}

TEST_CASE("a name that is nearly a parameter's is refused, and data after --") {
  const auto near = [](std::string_view method, const char* word, const char* name) {
    const auto refused = read(method, {{"c"}, {word}});
    return !refused && refused.error().message.find(name) != std::string::npos;
  };
  CHECK(near("kv.list", "limt=500", "Did you mean limit=?"));
  CHECK(near("kv.list", "Limit=500", "Did you mean limit=?"));
  CHECK(near("count.add", "kye=front", "Did you mean key=?"));
  CHECK(near("count.get", "as_of=1m", "has no parameter \"as_of\""));
  CHECK(near("channel.wait", "timeout=5", "Did you mean timeout_ms=?"));
  CHECK(params("kv.list", {{"c"}, {"limt=500", true}}) == R"({"channel":"c","prefix":"limt=500"})");
  for (const char* key : {"a=b", "colour=red", "key1=x", "=", "kye", "https://x/?kye=1", "k y=1"}) {
    CAPTURE(key);
    CHECK(read("kv.get", {{"c"}, {key}})->find("key")->text == key);
  }
}

TEST_CASE("integers, yes or no, lists") {
  CHECK(params("count.add", {{"c"}, {"by=1.0"}}) == "wrong");
  CHECK(params("count.add", {{"c"}, {"by=9223372036854775808"}}) == "wrong");
  CHECK(params("count.add", {{"c"}, {"by="}}) == "wrong");
  CHECK(params("kv.get", {{"c"}, {"k"}, {"siblings=true"}}) ==
        R"({"channel":"c","key":"k","siblings":true})");
  CHECK(params("kv.get", {{"c"}, {"k"}, {"siblings=yes"}}) == "wrong");
  CHECK(params("kv.batch", {{"c"}, {R"([{"del":{"key":"k"}}])"}}) ==
        R"({"channel":"c","ops":[{"del":{"key":"k"}}]})");
  CHECK(params("kv.batch", {{"c"}, {"{}"}}) == "wrong");
}

TEST_CASE("tokens: one, a list, or a result that holds them") {
  const auto at = [](const char* text) { return params("channel.wait", {{"c"}, {text}}); };
  CHECK(at("abc") == R"({"channel":"c","at":"abc"})");
  CHECK(at("12345") == R"({"channel":"c","at":"12345"})");
  CHECK(at("[\"a\",\"b\"]") == R"({"channel":"c","at":["a","b"]})");
  CHECK(at("{\"id\":\"x\",\"at\":\"a\"}") == R"({"channel":"c","at":"a"})");
  CHECK(at("a\n123") == R"({"channel":"c","at":["a","123"]})");
}

TEST_CASE("@file and -") {
  typed.files = {{"f", "text\n"}, {"j", "{\"a\":1}\n"}, {"two", "x\n\n"}};
  typed.standard = "from stdin\n";
  CHECK(params("log.add", {{"c"}, {"@f"}}) == R"({"channel":"c","value":"text"})");
  CHECK(params("log.add", {{"c"}, {"value=@j"}}) == R"({"channel":"c","value":{"a":1}})");
  CHECK(params("log.add", {{"c"}, {"@two"}}) == R"({"channel":"c","value":"x\n"})");
  CHECK(params("log.add", {{"c"}, {"-"}}) == R"({"channel":"c","value":"from stdin"})");
  CHECK(params("log.add", {{"c"}, {"@gone"}}) == "wrong");
  CHECK(params("log.add", {{"c"}, {"@f", true}}) == R"({"channel":"c","value":"@f"})");
  CHECK(params("log.add", {{"c"}, {"-", true}}) == R"({"channel":"c","value":"-"})");
  CHECK(params("kv.get", {{"c"}, {"@f"}}) == R"({"channel":"c","key":"@f"})");
}

TEST_CASE("--bytes sends the value exactly") {
  typed.files = {{"f", std::string("\xff\0\n", 3)}};
  CHECK(params("log.add", {{"c"}, {"@f"}}, ValueAs::bytes) ==
        R"({"channel":"c","value":{"/":{"bytes":"/wAK"}}})");
  CHECK(params("log.add", {{"c"}, {"123"}}, ValueAs::bytes) ==
        R"({"channel":"c","value":{"/":{"bytes":"MTIz"}}})");
  CHECK(params("kv.get", {{"c"}, {"k"}}, ValueAs::bytes) == "wrong");
}

TEST_CASE("too few, too many, twice") {
  CHECK(params("kv.put", {{"notes"}, {"k"}}) == "wrong");
  CHECK(params("kv.del", {{"notes"}, {"k"}, {"x"}}) == "wrong");
  CHECK(params("kv.get", {{"notes"}, {"key=a"}, {"key=b"}}) == "wrong");
  const auto misnamed = read("channel.invite", {{"notes"}, {"read"}, {"expires=5"}});
  REQUIRE_FALSE(misnamed.ok());
  CHECK(misnamed.error().message.starts_with("channel invite has no parameter \"expires\""));
}

TEST_CASE("a command that is not there") {
  CHECK(command_error({{"kv"}, {"put"}}).empty());
  CHECK(command_error({{"kv"}, {"pit"}}).find("kv put") != std::string::npos);
  CHECK(command_error({{"kw"}, {"put"}}).find("kv") != std::string::npos);
  CHECK(command_error({{"kv"}, {"set"}}).find("Did you mean kv put?") != std::string::npos);
  CHECK(command_error({{"log"}, {"put"}}).find("Did you mean log add?") != std::string::npos);
  CHECK(command_error({{"set"}, {"k"}}).ends_with("Did you mean kv put?"));
  CHECK(command_error({{"version"}}).ends_with("Did you mean --version?"));
  CHECK(command_error({{"ping"}}).ends_with("Did you mean system ready?"));
  CHECK(command_error({{"join"}}).ends_with("Did you mean channel join?"));
  CHECK(command_error({{"kv"}, {"rm"}}).find("Did you mean kv del?") != std::string::npos);
  CHECK(command_error({{"channel"}, {"remove"}}).find("Did you mean channel leave?") !=
        std::string::npos);
  CHECK(command_error({{"kv"}}).find("kv needs a subcommand. One of: ") != std::string::npos);
  CHECK_FALSE(command_error({}).empty());
  CHECK_FALSE(command_error({{"kv"}, {"\x1b[2J"}}).find("\\u001b") == std::string::npos);
}

TEST_CASE("every example of the schemas goes through the grammar and comes back") {
  size_t examples = 0;
  for (const rpc::Method& method : rpc::methods()) {
    for (const Example& example : Schemas::get().examples(method.name)) {
      ++examples;
      const std::string line = command_line(method, example.params);
      CAPTURE(line);
      const auto words = split_words(line);
      REQUIRE(words);
      const auto options = parse_options(*words);
      REQUIRE(options);
      const auto command = find_command(options->words);
      REQUIRE(command);
      const auto back = read_arguments(**command, std::span(options->words).subspan(2),
                                       ValueAs::json_or_text, typed);
      REQUIRE(back);
      for (const auto& [name, value] : example.params.members) {
        REQUIRE(back->find(name));
        CHECK(to_json(*back->find(name)) == to_json(value));
      }
    }
  }
  CHECK(examples >= rpc::methods().size());
}

TEST_CASE("a command line keeps what could be read as something else") {
  const rpc::Method& put = *rpc::find_method("kv.put");
  for (const char* text : {"123", "1.10", "-", "@f", "key=x", "kye=x", "--raw", "a b", "it's", "{}",
                           "", "null", "{\"a\":}"}) {
    json::Value wanted = object_value();
    set(wanted, "channel", text_value("c"));
    set(wanted, "key", text_value(text));
    set(wanted, "value", text_value(text));
    const std::string line = command_line(put, wanted);
    CAPTURE(line);
    const auto options = parse_options(*split_words(line));
    REQUIRE(options);
    const auto back =
        read_arguments(put, std::span(options->words).subspan(2), ValueAs::json_or_text, typed);
    REQUIRE(back);
    CHECK(to_json(*back) == to_json(wanted));
  }
}
