// Lines that somebody types at a prompt: editing, history and completion, by libedit.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace ptwop::ctl {

class LineEditor {
 public:
  /// What can stand for the last word of the line up to the cursor, and where that word begins.
  using Complete = std::function<std::vector<std::string>(std::string_view before, size_t& begin)>;

  /// `history`: a file for its owner alone; "": none is kept. It is made, with its folder.
  LineEditor(std::string history, Complete complete);
  ~LineEditor();
  LineEditor(const LineEditor&) = delete;
  LineEditor& operator=(const LineEditor&) = delete;

  enum class Came : uint8_t { line, interrupted, end };
  /// `line` without its end. What begins with a blank is not kept in the history.
  Came read(const std::string& prompt, std::string& line);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace ptwop::ctl
