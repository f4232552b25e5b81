// Any bytes as a private key's file.
#include "access/key_file.h"

#include "fuzz.h"

using namespace ptwop;

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const BytesView file = fuzz::view(data, size);
  const auto owner = access::owner_of(file);
  if (!owner) {
    fuzz::expect(!access::open_key_file(file, "p").ok(), "what is no key file does not open");
    return 0;
  }
  fuzz::expect(size == 32 || size == access::kKeyFileBytesMax, "a key file has one of two sizes");
  // What asks for much work is for the unit tests.
  if (access::has_passphrase(file) &&
      (read_be32(file.substr(46)) > 4 || read_be32(file.substr(50)) > 64))
    return 0;
  const auto opened = access::open_key_file(file, "p");
  if (opened) fuzz::reached("an opened key");
  if (opened) fuzz::expect(opened->key() == *owner, "it is whose it says it is");
  return 0;
}
