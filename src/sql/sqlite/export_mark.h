// Tells an exported database from any other SQLite file, by the change counter in its header
// (https://sqlite.org/fileformat.html#dbhdr). An export's counter is a positive multiple of 2^20.
// SQLite accepts any counter, and increments it when it writes the file. So an export that was
// edited loses the mark.
#pragma once
#include "base/bytes.h"

namespace ptwop::sql {

inline constexpr size_t kFileHeaderBytes = 100;

/// Marks the first page of a database. Successive exports still get different counters, which
/// tells an open reader to drop its cache.
void mark_as_export(Bytes& first_page);

/// Whether the first kFileHeaderBytes of a file are those of an unedited export.
bool has_export_mark(BytesView header);

}  // namespace ptwop::sql
