// A SQLite VFS (https://sqlite.org/vfs.html) for one connection. The database file is an Overlay,
// and journals and sort files are TempFiles, within the overlay's Capacity.
#pragma once
#include "sql/sqlite/handle.h"
#include "sql/sqlite/overlay.h"

namespace ptwop::sql {

class Files {
 public:
  explicit Files(Overlay& overlay);
  ~Files();
  Files(const Files&) = delete;
  Files& operator=(const Files&) = delete;

  /// Opens a connection to the overlay; returns null if SQLite fails. This object and the overlay
  /// must outlive the connection.
  Handle open(bool writes);

 private:
  struct Vfs;
  std::unique_ptr<Vfs> vfs_;
};

}  // namespace ptwop::sql
