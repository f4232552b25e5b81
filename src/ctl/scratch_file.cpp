#include "ctl/scratch_file.h"

#include <fcntl.h>
#include <sodium.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "ctl/values.h"

namespace ptwop::ctl {

Result<ScratchFile> ScratchFile::create() {
  if (sodium_init() < 0) return fail(Code::internal, "libsodium cannot start.");
  ScratchFile out;
  const char* const chosen = std::getenv("TMPDIR");
  out.folder_ = chosen && *chosen ? chosen : "/var/tmp";  // /tmp may be in memory
  std::string path = out.folder_ + "/ptwopctl-XXXXXX";
  out.file_ = files::Fd(::mkostemp(path.data(), O_CLOEXEC));
  if (!out.file_ || ::unlink(path.c_str()) != 0) return out.failure("created");
  out.key_.resize(crypto_stream_chacha20_KEYBYTES);
  crypto_stream_chacha20_keygen(u8(out.key_));
  return out;
}

Result<void> ScratchFile::append(Bytes chunk) {
  crypt(chunk, chunks());
  if (!files::write_all(file_.get(), chunk)) return failure("written");
  offsets_.push_back(offsets_.back() + chunk.size());
  return {};
}

Result<Bytes> ScratchFile::read(size_t index) const {
  Bytes chunk(offsets_[index + 1] - offsets_[index], '\0');
  errno = EIO;  // for a short read
  if (::pread(file_.get(), chunk.data(), chunk.size(), static_cast<off_t>(offsets_[index])) !=
      std::ssize(chunk))
    return failure("read");
  crypt(chunk, index);
  return chunk;
}

void ScratchFile::crypt(Bytes& chunk, size_t index) const {
  Bytes nonce;
  append_be64(nonce, index);
  crypto_stream_chacha20_xor(u8(chunk), u8(chunk), chunk.size(), u8(nonce), u8(key_));
}

Error ScratchFile::failure(std::string_view action) const {
  return wrong("A temporary file in {} cannot be {}: {}. Set TMPDIR to another folder.", folder_,
               action, std::strerror(errno));
}

}  // namespace ptwop::ctl
