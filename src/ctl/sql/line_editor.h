// Reads lines at a prompt, with editing, history and completion from libedit.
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
  /// Returns the completions for the last word of `before`, the text left of the cursor. Sets
  /// `begin` to that word's offset.
  using Complete = std::function<std::vector<std::string>(std::string_view before, size_t& begin)>;

  /// `history` is the path of the history file, or "" to save none. The file (mode 0600) and its
  /// folder are created if needed.
  LineEditor(std::string history, Complete complete);
  ~LineEditor();
  LineEditor(const LineEditor&) = delete;
  LineEditor& operator=(const LineEditor&) = delete;

  enum class Outcome : uint8_t { line, interrupted, end };
  /// Reads one line into `line`, without the line end. Lines that begin with a space are not added
  /// to the history.
  Outcome read(const std::string& prompt, std::string& line);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace ptwop::ctl
