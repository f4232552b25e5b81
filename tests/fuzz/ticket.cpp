// Any text as a ticket, or as what is claimed by one.
#include "access/ticket.h"

#include "access/machine_invitation.h"
#include "fuzz.h"

using namespace ptwop;

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const BytesView text = fuzz::view(data, size);
  if (const auto claim = access::read_claim(text)) (void)access::proves(*claim, {});
  if (const auto invitation = access::machine_invitation_from(text))
    fuzz::expect(access::machine_invitation_from(access::text_of(*invitation)).ok(),
                 "an invitation can be written again");
  if (const auto reachable = access::reachable_at_from(text))
    fuzz::expect(access::text_of(*reachable) == text, "reachable_at has one form");
  const auto ticket = access::ticket_from(text);
  if (!ticket) return 0;
  fuzz::expect(access::text_of(*ticket) == text, "a ticket has one form");
  fuzz::reached("a ticket");
  const auto newcomer = std::move(*access::Identity::from_seed(Bytes(32, 'n')));
  fuzz::expect(
      access::proves(*access::read_claim(access::make_claim(*ticket, newcomer)), ticket->channel),
      "whoever has it can prove it");
  return 0;
}
