// With `schema=own`, devices tell each other a few things in documents that are not rows. Their ids
// begin with kSchemaId. Any writer can write any id, so their content is untrusted.
#pragma once
#include "sql/tables/schema/schema.h"

namespace ptwop::tables {

enum class Metadata : char {
  redirect = 'r',         ///< duplicates.h
  starting_schema = 's',  ///< starting_schema.h
  version = 'v',          ///< version_log.h
};

inline std::string metadata_id(Metadata kind, std::string_view rest = {}) {
  return std::string{kSchemaId, static_cast<char>(kind)}.append(rest);
}

}  // namespace ptwop::tables
