// `doc`: JSON documents by id, which merge place by place (document.h). Operations (DAG-CBOR), with
// or without a stamp: ["put", id, object], ["put", id, object, expires_ms], ["patch", id, object],
// ["patch", id, object, upon], ["del", id], ["over", id], ["!hold", id, object],
// ["!hold", id, object, expires_ms], ["!free", id, holder].
#pragma once
#include "types/document.h"
#include "types/type.h"

namespace ptwop::types {

const CrdtType& doc_type();

/// `held`: it exists only while its writer holds it.
Bytes doc_put_op(std::string_view id, BytesView object, std::optional<uint64_t> expires_ms,
                 bool held = false);
/// As RFC 7396 says.
Bytes doc_patch_op(std::string_view id, BytesView patch);
Bytes doc_del_op(std::string_view id);

/// What these say to the documents as they are: what is deleted or expired begins anew, a patch
/// names what it stands on. Error: too_large, where a document would grow beyond its limit.
Result<std::vector<Bytes>> doc_ops_upon(const StateReader& state, const std::vector<Bytes>& ops,
                                        uint64_t now_ms);

struct DocEntry {
  std::string id;
  Bytes value;  ///< DAG-CBOR
  list::PublicKey writer;
  uint64_t time_ms = 0;  ///< Of the latest change that counts.
  uint64_t version = 0;
  uint64_t expires_ms = 0;  ///< 0: never
};
/// Nothing where there is no such document now.
Result<std::optional<DocEntry>> doc_get(const StateReader& state, std::string_view id,
                                        uint64_t now_ms);

struct DocPage {
  std::vector<DocEntry> entries;
  bool more = false;
};
/// In byte order of ids; see kv_list.
Result<DocPage> doc_list(const StateReader& state, std::string_view prefix,
                         const std::optional<std::string>& after, size_t limit, bool reverse,
                         uint64_t now_ms);

/// One change of a document: `put`, `patch`, or `del`, also where one who held it is gone.
struct DocChange {
  DocWord word = DocWord::put;
  Bytes value;
  list::PublicKey writer;
  uint64_t time_ms = 0;
  Bytes place;  ///< For `after`.
};
struct DocChanges {
  std::vector<DocChange> entries;
  bool more = false;
};
/// The latest first, from the one after `after` on. Nothing where the document never was.
Result<std::optional<DocChanges>> doc_history(const StateReader& state, const NodeSource& source,
                                              std::string_view id,
                                              const std::optional<std::string>& after,
                                              size_t limit);

}  // namespace ptwop::types
