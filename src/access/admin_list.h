// An admin list is a data list whose nodes have an admin's rights. It is valid only under a grant
// of `admin`, and only a list that was opened under such a grant may re-append its nodes. The
// rights show in the list's name, which every node carries, so a copy can be judged without its
// list.
#pragma once
#include "list/node.h"

namespace ptwop::access {

/// Prefix of an admin list's incarnation. The other bytes are random.
inline constexpr BytesView kAdminList = "\xad\x31\x9e\x5c";

inline bool is_admin_list(const list::ListName& list) {
  return !list.control && list.incarnation.view().starts_with(kAdminList);
}

}  // namespace ptwop::access
