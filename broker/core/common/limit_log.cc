#include "broker/core/common/limit_log.h"

#include <array>
#include <chrono>
#include <cstddef>
#include <utility>

#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxSubjectBytes = 256;

std::string_view explanation_of(Limit limit) {
  switch (limit) {
    case Limit::kResponseSize:
      return "the response would be too large; request fewer resources, groups or partitions at a time, or raise "
             "queued.max.request.bytes to more than 144 MiB for each shard; each further 144 MiB raises the limit "
             "again, up to 8 times that size";
    case Limit::kDecompressedBatch:
      return "a batch decompresses to more than the limit; send smaller batches, or raise socket.request.max.bytes if "
             "the codec is not snappy";
    case Limit::kRecompressedBatches:
      return "its batches exceed 64 MiB, or 1/8 of the memory limit, after recompression; lower the producer's "
             "max.request.size, or set the topic's compression.type to producer";
    case Limit::kWorkerQueue:
      return "too many batches wait for decompression or compression; the client will retry, and fewer requests in "
             "flight avoid the error";
    case Limit::kStalledBatches:
      return "batches that wait for a disk, a recovery or a transaction coordinator hold the receive buffers or the "
             "request memory, and this one would wait too; the client will retry, check the partition's disk and the "
             "other brokers";
    case Limit::kCoordinatorQueue:
      return "10000 requests already wait for its partition of the internal topic; the client will retry, check "
             "the latency of the disk";
    case Limit::kCoordinatorBatch:
      return "the group metadata or offsets do not fit into one batch; raise max.message.bytes of __consumer_offsets, "
             "set offsets.topic.compression.codec, or shorten a group id of several hundred bytes; for a transaction "
             "with very many partitions, raise max.message.bytes of __transaction_state";
    case Limit::kGroupProtocols:
      return "the member lists more than 10000 protocols; configure fewer assignors";
    case Limit::kNamesInRequest:
      return "it names more than 10000 users or configuration keys; split it into several requests";
    case Limit::kDelegationTokens:
      return "a delegation token would exceed 16 KiB, the requester's tokens 16 MiB, or all tokens 64 MiB; name fewer "
             "renewers, or expire unused tokens";
    case Limit::kProducerState:
      return "producers that wrote in the last 5 minutes fill the memory for producer state, or the partition has "
             "262144 of them; the client will retry, reuse producers instead of creating new ones, or raise "
             "pelton.producers.max.bytes";
    case Limit::kSharePartitions:
      return "the partitions that share groups are reading take 1/8 of the memory; the client will retry, use fewer "
             "share groups or shorter group ids, or give the broker more memory";
    case Limit::kCount:
      break;
  }
  return {};
}

}  // namespace

void log_limit(Limit limit, std::string_view subject) {
  thread_local std::array<LogLimiter, std::to_underlying(Limit::kCount)> limiters;
  const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
  uint64_t suppressed = 0;
  if (!limiters.at(std::to_underlying(limit)).allow(static_cast<uint64_t>(now.count()), suppressed)) return;
  log_warn("Rejecting all or part of a request ({}): {} ({} similar messages suppressed)",
           printable(subject.substr(0, kMaxSubjectBytes)), explanation_of(limit), suppressed);
}

}  // namespace pelton::broker
