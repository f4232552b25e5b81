#include "ctl/sql/line_editor.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <clocale>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/files.h"
#include "ctl/output.h"
#include "ctl/sql/rows.h"
#include "ctl/text.h"

#ifdef PTWOP_LIBEDIT
#include <histedit.h>
#include <langinfo.h>
#endif

namespace ptwop::ctl {
namespace {

constexpr size_t kHistoryBytesMax = 1 << 20;

/// The history file, with one entry per line. Each entry is appended at once, so several shells can
/// share the file and a killed shell loses nothing.
class HistoryFile {
 public:
  explicit HistoryFile(std::string path) : path_(std::move(path)) {}

  std::vector<std::string> read() {
    std::vector<std::string> lines;
    if (path_.empty()) return lines;
    auto file = files::Input::open(path_);
    if (!file) return lines;
    std::string text, chunk(kHistoryBytesMax, '\0');
    for (;;) {  // of a large file, only the end stays in memory
      const auto size = file->read(chunk.data(), chunk.size());
      if (!size) return lines;
      if (*size == 0) break;
      text.erase(0, text.size() - std::min(text.size(), kHistoryBytesMax));
      text.append(chunk, 0, *size);
    }
    if (text.size() > kHistoryBytesMax) {  // keep only the newer half
      text.erase(0, text.find('\n', text.size() - kHistoryBytesMax / 2) + 1);
      if (auto fresh = files::NewFile::make(path_); fresh && fresh->write(text))
        (void)fresh->finish();
    }
    for (size_t at = 0, end; (end = text.find('\n', at)) != text.npos; at = end + 1)
      lines.push_back(text.substr(at, end - at));
    return lines;
  }

  void add(const std::string& line) {
    if (path_.empty() || line.find('\n') != line.npos) return;
    if (!file_) open();
    if (file_ && !files::write_all(file_.get(), line + '\n')) path_.clear();
  }

 private:
  void open() {
    std::error_code error;
    std::filesystem::create_directories(std::filesystem::path(path_).parent_path(), error);
    file_ = files::Fd(
        ::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
    if (file_ && ::fchmod(file_.get(), 0600) == 0) return;
    note("The history cannot be saved: " + path_ + ": " + std::strerror(errno) + ".");
    path_.clear();
  }

  std::string path_;
  files::Fd file_;
};

}  // namespace

#ifdef PTWOP_LIBEDIT

struct LineEditor::Impl {
  Impl(std::string path, Complete its) : file(std::move(path)), complete(std::move(its)) {
    // libedit needs a UTF-8 locale to accept non-ASCII input.
    if (!std::setlocale(LC_CTYPE, "") || std::strcmp(::nl_langinfo(CODESET), "UTF-8") != 0)
      std::setlocale(LC_CTYPE, "C.UTF-8");
    edit = ::el_init("ptwopctl", stdin, ::isatty(STDOUT_FILENO) == 1 ? stdout : stderr, stderr);
    history = ::history_init();
    if (!edit || !history) return;
    HistEvent event;
    ::history(history, &event, H_SETSIZE, 10'000);
    ::history(history, &event, H_SETUNIQUE, 1);
    for (const std::string& line : file.read()) ::history(history, &event, H_ENTER, line.c_str());
    ::el_set(edit, EL_CLIENTDATA, this);
    ::el_set(edit, EL_PROMPT, &Impl::show_prompt);
    ::el_set(edit, EL_EDITOR, "emacs");
    ::el_set(edit, EL_SIGNAL, 1);
    ::el_set(edit, EL_HIST, ::history, history);
    ::el_set(edit, EL_ADDFN, "complete-sql", "Complete the word", &Impl::on_tab);
    ::el_set(edit, EL_BIND, "^I", "complete-sql", nullptr);
    ::el_set(edit, EL_BIND, "^R", "em-inc-search-prev", nullptr);
    // Handle Ctrl-C as a key, not as SIGINT: a signal that arrives just before read() would not
    // interrupt it.
    ::el_set(edit, EL_SETTY, "-d", "-intr", "intr=", nullptr);
    ::el_set(edit, EL_ADDFN, "interrupt", "Discard the input", &Impl::on_interrupt);
    ::el_set(edit, EL_BIND, "^C", "interrupt", nullptr);
    ::el_source(edit, nullptr);  // ~/.editrc, as in other programs
  }
  ~Impl() {
    if (edit) ::el_end(edit);
    if (history) ::history_end(history);
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  static Impl& of(EditLine* edit) {
    void* self = nullptr;
    ::el_get(edit, EL_CLIENTDATA, &self);
    return *static_cast<Impl*>(self);
  }
  static char* show_prompt(EditLine* edit) { return of(edit).prompt.data(); }

  static unsigned char on_interrupt(EditLine* edit, int) {
    of(edit).interrupted = true;
    return CC_EOF;
  }

  static unsigned char on_tab(EditLine* edit, int) {
    const LineInfo* const info = ::el_line(edit);
    const std::string before(info->buffer, info->cursor);
    size_t begin = before.size();
    const std::vector<std::string> found = of(edit).complete(before, begin);
    if (found.empty()) return CC_ERROR;
    // The longest common prefix of the candidates. Its case may differ from the typed text.
    std::string common = found.front();
    for (const std::string& one : found)
      while (!one.starts_with(common)) common.pop_back();
    while (!common.empty() && (static_cast<unsigned char>(common.back()) & 0xc0) == 0x80 &&
           found.size() > 1)
      common.pop_back();  // do not split a UTF-8 character
    if (found.size() == 1 && !common.ends_with('/')) common += ' ';
    const size_t typed = before.size() - begin;
    if (common.size() > typed) {
      const auto characters =
          std::count_if(before.begin() + static_cast<ptrdiff_t>(begin), before.end(),
                        [](char c) { return (c & 0xc0) != 0x80; });
      if (characters > 0) ::el_deletestr(edit, static_cast<int>(characters));
      ::el_insertstr(edit, common.c_str());
      if (found.size() == 1) return CC_REFRESH;
    }
    std::vector<std::string> shown;
    shown.reserve(found.size());
    for (const std::string& one : found) shown.push_back(clean(one));
    int columns = 80;
    ::el_get(edit, EL_GETTC, "co", &columns);
    const std::string list = "\n" + in_columns(shown, static_cast<size_t>(std::max(columns, 20)));
    FILE* out = nullptr;
    ::el_get(edit, EL_GETFP, 1, &out);
    std::fputs(list.c_str(), out);
    std::fflush(out);
    return CC_REDISPLAY;
  }

  HistoryFile file;
  Complete complete;
  std::string prompt;
  bool interrupted = false;
  EditLine* edit = nullptr;
  ::History* history = nullptr;
};

LineEditor::Outcome LineEditor::read(const std::string& prompt, std::string& line) {
  if (!impl_->edit) return Outcome::end;
  impl_->prompt = prompt;
  int count = 0;
  // Enter raw mode now. libedit would do so after printing the prompt, and lose a Ctrl-D typed in
  // between.
  ::el_set(impl_->edit, EL_PREP_TERM, 1);
  impl_->interrupted = false;
  errno = 0;
  const char* const typed = ::el_gets(impl_->edit, &count);
  if (impl_->interrupted || (!typed && errno == EINTR)) return Outcome::interrupted;
  if (!typed || count <= 0) return Outcome::end;
  line.assign(typed, static_cast<size_t>(count));
  while (line.ends_with('\n') || line.ends_with('\r')) line.pop_back();
  if (line.empty() || line.starts_with(' ')) return Outcome::line;
  HistEvent event;
  ::history(impl_->history, &event, H_ENTER, line.c_str());
  impl_->file.add(line);
  return Outcome::line;
}

#else

struct LineEditor::Impl {
  Impl(std::string path, Complete) : file(std::move(path)) {}
  HistoryFile file;
};

/// The fallback without libedit: only the terminal's own line editing is available.
LineEditor::Outcome LineEditor::read(const std::string& prompt, std::string& line) {
  std::fputs(prompt.c_str(), stderr);
  line.clear();
  for (char c = 0;;) {
    const ssize_t got = ::read(STDIN_FILENO, &c, 1);
    if (got < 0 && errno == EINTR) return Outcome::interrupted;
    if (got <= 0) return Outcome::end;
    if (c == '\n') return Outcome::line;
    line += c;
  }
}

#endif

LineEditor::LineEditor(std::string history, Complete complete)
    : impl_(std::make_unique<Impl>(std::move(history), std::move(complete))) {}
LineEditor::~LineEditor() = default;

}  // namespace ptwop::ctl
