// Prints results that take several responses. Only one page is in memory at a time.
#pragma once
#include "ctl/command.h"
#include "ctl/connection.h"
#include "ctl/output.h"

namespace ptwop::ctl {

/// Prints a query's rows, or its first `limit`, from one snapshot. Returns the exit code, which is
/// not 0 if the output ends early.
int print_rows(const Options& options, const Call& call, Connection& connection, Output& out);

/// Whether print_entries() serves this request: with --all, or a listing with --raw.
bool prints_entries(const Options& options, const Call& call);
/// Prints a listing with one entry per line. `limit` is the size of a page with --all, and the
/// number of entries otherwise. Returns the exit code, which is not 0 if the output ends early.
int print_entries(const Options& options, const Call& call, Connection& connection, Output& out);

/// Copies the members that `page` lacks, such as `at` and `warning`, from the page before it. The
/// last page then describes the whole result. `cursor` is not copied.
void carry_over(const json::Value& previous, json::Value& page);

}  // namespace ptwop::ctl
