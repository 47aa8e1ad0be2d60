// The checks of a produced batch that no broker can skip: the CRC, decompression and a walk over the records.
// It calls lz4 and zstd directly, so that the overhead of the broker's own streams is not part of the floor. For gzip
// it uses the broker's zlib decoder, because ISA-L accepts streams that consumers refuse.
#pragma once

#include <lz4frame.h>
#include <zstd.h>

#include <array>
#include <cstdint>
#include <memory>

#include "bench/load/client/sockets.h"
#include "proto/compression/compression.h"
#include "proto/records/batch.h"
#include "proto/records/record_walk.h"

namespace pelton::bench {

class RawBatchCheck {
 public:
  RawBatchCheck() {
    require(LZ4F_isError(LZ4F_createDecompressionContext(&lz4_, LZ4F_VERSION)) == 0 && zstd_ != nullptr,
            "a decompression context cannot be created");
  }
  RawBatchCheck(const RawBatchCheck&) = delete;
  RawBatchCheck& operator=(const RawBatchCheck&) = delete;
  ~RawBatchCheck() {
    LZ4F_freeDecompressionContext(lz4_);
    ZSTD_freeDCtx(zstd_);
  }

  // Ends the program if the batch is invalid.
  void check(Bytes bytes) {
    const auto batch = proto::validate(bytes);
    require(batch.has_value(), "a batch has an invalid header or CRC");
    proto::RecordWalk walk(decompress(batch->codec(), batch->records_bytes()), batch->count());
    proto::ScannedRecord record;
    for (int32_t delta = 0; walk.next(record); ++delta) require(record.offset_delta == delta, "an offset is wrong");
    require(walk.status().has_value(), "a batch has invalid records");
  }

 private:
  using Buffer = std::array<uint8_t, 16 << 20>;

  Bytes decompress(proto::Codec codec, Bytes stored) {
    if (codec == proto::Codec::kNone) return stored;
    size_t size = plain_->size();
    if (codec == proto::Codec::kLz4) {
      size_t taken = stored.size();
      require(LZ4F_decompress(lz4_, plain_->data(), &size, stored.data(), &taken, nullptr) == 0, "invalid lz4 data");
    } else if (codec == proto::Codec::kZstd) {
      size = ZSTD_decompressDCtx(zstd_, plain_->data(), size, stored.data(), stored.size());
      require(ZSTD_isError(size) == 0, "invalid zstd data");
    } else {
      require(codec == proto::Codec::kGzip, "snappy is not supported");
      size = gunzip(stored);
    }
    return Bytes(*plain_).first(size);
  }

  size_t gunzip(Bytes stored) {
    const auto size = proto::DecompressStream(proto::Codec::kGzip, stored, plain_->size(), &gzip_).read(*plain_);
    require(size.has_value(), "invalid gzip data");
    return *size;
  }

  std::unique_ptr<Buffer> plain_ = std::make_unique_for_overwrite<Buffer>();
  LZ4F_dctx* lz4_ = nullptr;
  ZSTD_DCtx* zstd_ = ZSTD_createDCtx();
  proto::CodecContexts gzip_;
};

}  // namespace pelton::bench
