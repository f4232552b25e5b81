// Injected bugs that the simulators rarely reach, and the unit test that must catch each.
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>

#include "base/mutant.h"

using namespace ptwop;

namespace {
// This program is started again for each of them.
const char* const kStartedWith = std::getenv("PTWOP_MUTANT");
[[maybe_unused]] const std::string_view kActive = active_mutant = kStartedWith ? kStartedWith : "";
}  // namespace

TEST_CASE("each injected bug fails one of these tests") {
  const std::pair<const char*, const char*> mutants[] = {
      {"list_never_full", "lists grow with the history"},
      {"history_not_kept", "nothing goes that is younger"},
      {"others_lists_stay", "what was overwritten goes"},
      {"compacts_too_much", "a list that is mostly needed"},
      {"deletion_goes_first", "a deletion stays"},
      {"below_forgotten", "a write replaces what its writer forgot"},
      {"patches_stay", "patches go"},
      {"revoked_lists_stay", "the lists of who was revoked"},
      {"rest_of_compacted_awaited", "who has the beginning"},
      {"old_entries_stay", "a log whose entries go"},
      {"sum_of_the_rest", "a list of a counter is compacted twice"},
      {"compact_never_said", "what was overwritten goes"},
      {"compacted_too_early", "a list stays where"},
      {"list_never_erased", "what was overwritten goes"},
      {"sum_counts_twice", "who comes later to a counter"},
      {"other_branch_stays", "what an old image wrote"},
      {"compact_never_undone", "what only a revoked admin"},
      {"orphans_not_adopted", "rescue: writes and deletions"},
      {"fork_copies_go", "what a fork cut off"},
      {"only_admins_excerpt", "batches of which most was deleted"},
      {"excerpt_never_counts", "batches of which most was deleted"},
      {"excerpt_unchecked", "an excerpt that lacks"},
      {"least_excerpt_counts", "of several excerpts"},
      {"excerpts_while_away", "no excerpts are written"},
      {"named_excerpts_revoked", "excerpts that an admin named"},
      {"void_excerpts_stay", "excerpts that were skipped"},
      {"never_sweep", "sweep: a dead value is gone by the deadline"},
      {"no_tombstone", "tombstones: a deletion is kept"},
      {"skip_self_check", "rescue: writes and deletions"},
      {"trust_unproven", "rescue: writes and deletions"},
      {"kept_not_offered", "rescue: writes and deletions"},
      {"receipt_without_copy", "rescue: malformed and forged offers"},
      {"old_offer_accepted", "rescue: a reader cannot bring deleted data back"},
      {"lost_copy_trusted", "rescue: a replica without a key keeps a list"},
      {"no_claims", "cut off: only the write"},
      {"needed_not_adopted", "cut off: only the write"},
      {"purged_fields_return", "cut off: a late patch"},
      {"anybodys_again", "what may not be written again"},
      {"lower_cut_unseen", "cut off: a writer re-appends more"},
      {"placed_unseen", "a follower drops a partition"}};
  for (const auto& [mutant, test] : mutants) {
    const std::string command =
        fmt::format("PTWOP_MUTANT={} /proc/{}/exe -aa=1 -tc='{}*' 2>&1 | grep -q 'Status: FAILURE'",
                    mutant, getpid(), test);
    CHECK_MESSAGE(std::system(command.c_str()) == 0, command);
  }
}
