// Runs this daemon's transactions on one `tables` channel, one after the other. Each begins on the
// merged state, and commits locally. Other members' writes keep arriving meanwhile.
#pragma once
#include "sql/common/database_writer.h"
#include "sql/derived/deriver.h"

namespace ptwop::sqldb {

std::shared_ptr<DatabaseWriter> tables_writer(const SqlPorts& ports, Cursors& cursors,
                                              std::shared_ptr<Deriver> deriver);

}  // namespace ptwop::sqldb
