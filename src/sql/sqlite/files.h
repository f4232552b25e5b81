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
  /// The same for a database in memory, which uses only the overlay's Capacity.
  Handle open_in_memory();
  /// Frees the PageCache of a read-only connection. Must be called before the overlay's pages
  /// change.
  void clear_cache();

 private:
  Handle open(const char* name, int flags);

  struct Vfs;
  std::unique_ptr<Vfs> vfs_;
};

}  // namespace ptwop::sql
