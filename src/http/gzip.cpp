#include "http/gzip.h"

#include <zlib.h>

#include <algorithm>
#include <new>

namespace ptwop::http {
namespace {

constexpr size_t kPieceBytes = 64 << 10;
constexpr int kLevel = 1, kFormat = MAX_WBITS + 16;  ///< Adding 16 selects the gzip format.

void end(z_stream* stream) {
  deflateEnd(stream);
  delete stream;
}

}  // namespace

Gzip::Gzip(std::string text) : text_(std::move(text)), stream_(new z_stream{}, end) {
  if (deflateInit2(stream_.get(), kLevel, Z_DEFLATED, kFormat, MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY) !=
      Z_OK)
    throw std::bad_alloc();
}

std::string Gzip::next() {
  const size_t size = std::min(text_.size() - at_, kPieceBytes);
  stream_->next_in = reinterpret_cast<Bytef*>(text_.data() + at_);
  stream_->avail_in = static_cast<uInt>(size);
  at_ += size;
  done_ = at_ == text_.size();
  std::string out;
  do {
    const size_t had = out.size();
    out.resize(had + kPieceBytes);
    stream_->next_out = reinterpret_cast<Bytef*>(out.data() + had);
    stream_->avail_out = kPieceBytes;
    deflate(stream_.get(), done_ ? Z_FINISH : Z_NO_FLUSH);
    out.resize(out.size() - stream_->avail_out);
  } while (stream_->avail_out == 0);
  return out;
}

}  // namespace ptwop::http
