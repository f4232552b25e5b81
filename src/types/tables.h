// The `tables` channel type: SQL rows and their schema, merged as documents (doc.h). It has three
// of their operations, and no merge rule of its own:
//   ["put", id, object]   ["patch", id, object, upon]   ["over", id]
// The module sql/tables defines the ids and objects.
#pragma once
#include "types/doc_row.h"
#include "types/type.h"

namespace ptwop::types {

const CrdtType& tables_type();
/// The variant with `schema=own`.
const CrdtType& own_tables_type();

/// The first byte of the ids of documents that are not rows, such as definitions.
inline constexpr char kSchemaId = '\x01';

/// With `schema=own`, a member whose name begins with this holds weak values
/// (sql/tables/documents/weak_values.h). If it has a member of just this name, it is a seed.
inline constexpr std::string_view kWeakPrefix = "\x01";
/// Takes the name and the value of a document's member.
bool is_seed(std::string_view name, BytesView values);
/// Returns the name of the document's oldest seed, or an empty string.
std::string_view first_seed(BytesView object);

/// A row exists only while a `put` or, with `schema=own`, a seed is in effect. Other patches do not
/// create it.
inline bool has_put(const DocRow& row) { return row.root != Rank{}; }
/// Returns the row's document, or nullopt if the row does not exist.
Result<std::optional<Bytes>> row_object(const StateReader& state, std::string_view id,
                                        const DocRow& row, bool has_seeds);

}  // namespace ptwop::types
