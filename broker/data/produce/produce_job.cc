#include "broker/data/produce/produce_job.h"

#include <algorithm>
#include <utility>

#include "broker/core/common/helper_context.h"
#include "broker/core/common/helper_turn.h"
#include "broker/core/common/limit_log.h"
#include "broker/core/config/resources.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/produce/compression_cost.h"
#include "broker/data/produce/output_watch.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/network/net/connection_set.h"
#include "broker/security/quota/connection_quota.h"

namespace pelton::broker {
namespace {

using proto::BatchView;
using proto::Codec;
using proto::ErrorCode;

// The first attempt of a job decompresses this much, or kMostGrowth times its batch if that is more.
constexpr size_t kUsualOutput = size_t{2} << 20;
// No connection id has this bit.
constexpr uint64_t kRepeatedJobs = uint64_t{1} << 63;

// Refused batches that were read by the log in Apache Kafka show its start offset: the slot still goes to
// the owner.
void take(ProduceSlot& slot, PreparedBatch&& prepared, const BatchRules& rules, size_t reserved) {
  slot.batch = prepared.batch;
  if (!prepared.rebuilt.empty())
    slot.rebuilt = std::make_unique<RebuiltBatch>(RebuiltBatch{std::move(prepared.rebuilt), reserved});
  if (prepared.error == ErrorCode::kNone) return;
  if (prepared.error == ErrorCode::kMessageTooLarge) return slot.refuse(prepared.error, prepared.why);
  slot.error = prepared.error;
  slot.message = prepared.why;
  if (!prepared.errors.empty())
    slot.refused = std::make_unique<RefusedRecords>(RefusedRecords{rules.records, std::move(prepared.errors)});
}

// Whether a batch of kInlineRebuild takes less than half a millisecond, whatever is in it; the highest levels take four
// times as much.
bool is_quick(Codec codec, const proto::CompressionLevels& levels) {
  constexpr int32_t kQuickGzip = 6, kQuickLz4 = 7, kQuickZstd = 7;
  switch (codec) {
    case Codec::kGzip: return levels.gzip <= kQuickGzip;
    case Codec::kLz4: return levels.lz4 <= kQuickLz4 || levels.lz4 == proto::CompressionLevels{}.lz4;
    case Codec::kZstd: return levels.zstd <= kQuickZstd;
    default: return true;
  }
}

// The limits for decompression on a shard are those of gzip. Other codecs are at least this many times faster.
size_t decompression_speed(Codec codec) {
  switch (codec) {
    case Codec::kLz4: return 4;
    case Codec::kSnappy:
    case Codec::kZstd: return 2;
    default: return 1;
  }
}

// What the shard does itself of this batch; no output: nothing.
PrepareLimits inline_limits(ProduceState& state, const BatchView& batch, const BatchRules& rules) {
  size_t size = batch.bytes().size();
  bool plain = batch.codec() == Codec::kNone;
  bool same = rules.target(batch) == batch.codec();
  // The walk over plain records costs about as much as the CRC that was computed anyway.
  if (plain && same) return {.max_output = size, .may_rebuild = false, .final = true};
  bool rebuilds = plain && is_quick(rules.target(batch), rules.levels);
  size_t speed = decompression_speed(batch.codec());
  size_t most = same ? speed * ProduceShard::kInlineBatch : rebuilds ? ProduceShard::kInlineRebuild : 0;
  if (size > most || !state.produce.may_work_inline(state.home.shard.loop().now_ns(), size)) return {};
  return {.max_output = speed * ProduceShard::kInlineOutput, .may_rebuild = plain, .final = false};
}

// Records that a client could send uncompressed may also be sent compressed. Snappy is the exception: it decompresses
// whole blocks in memory, and it cannot compress by much more than the ratio that output_limit() allows.
size_t max_decompressed(const BatchView& batch, const BrokerConfig& config) {
  size_t limit = output_limit(batch.bytes().size());
  if (batch.codec() == Codec::kSnappy) return limit;
  return std::max(limit, static_cast<size_t>(config.socket_request_max_bytes));
}

// What a helper needs for it, about. How much is in a compressed batch is known when it has been opened.
uint64_t cost_ns(const BatchView& batch, const BatchRules& rules) {
  constexpr uint64_t kEachNs = 100'000, kOpenNsPerByte = 5;
  constexpr size_t kUsualGrowth = 3;
  size_t size = batch.bytes().size();
  uint64_t open_ns = kEachNs + size * kOpenNsPerByte;
  if (rules.target(batch) == batch.codec()) return open_ns;
  size_t plain = batch.codec() == Codec::kNone ? size : size * kUsualGrowth;
  return open_ns + compression_ns(rules.target(batch), affordable_levels(rules.levels, plain), plain);
}

// Small batches must not reserve all of a large max.message.bytes, or few jobs would run in parallel. The factor covers
// rewritten record headers, data that grows when it is compressed, and the spare capacity of the output.
size_t output_reservation(const BatchView& batch, const BatchRules& rules) {
  constexpr size_t kFactor = 12, kEncoderRoom = size_t{256} << 10;
  if (rules.target(batch) == batch.codec()) return 0;
  if (batch.codec() != Codec::kNone) return rules.largest_batch;
  return std::min(rules.largest_batch, kFactor * batch.bytes().size() + kEncoderRoom);
}

// A job holds its frame. In the overdraft of the receive pool, it must not join a queue that hardly moves.
bool would_stall(ProduceState& state, const HelperTurn& turn, size_t reserved) {
  if (!state.connections.receive_pool().has_overdraft()) return false;
  BrokerShard& home = state.home;
  const HelperThreads::Usage usage = home.helpers->usage();
  const bool lacks_memory = reserved > 0 && usage.reserved + reserved > home.helpers->byte_limit();
  return usage.waiting > 0 && (turn.cost_ns > HelperTurn::kShortNs || lacks_memory);
}

}  // namespace

ProduceJob::ProduceJob(ProduceState& state, ProduceSlot& slot, const BatchRules& rules)
    : state_(state),
      slot_(slot),
      rules_(rules),
      reserved_(output_reservation(BatchView(slot.batch), rules)),
      max_output_(max_decompressed(BatchView(slot.batch), state.home.config)),
      job_(HelperJob::bind<&ProduceJob::work, &ProduceJob::done>(this)) {}

uint64_t ProduceJob::estimate_ns() const {
  return cost_ns(BatchView(slot_.batch), rules_) + (expands_unusually_ ? HelperTurn::kUnknownNs : 0);
}

void ProduceJob::submit() {
  HelperTurn turn = turn_of(state_.request.connection(), estimate_ns());
  if (state_.request.quota != nullptr) turn.cpu_ns = &cpu_ns_;
  // A repeated job must not wait for the connection's later jobs or for their memory, because their requests are
  // appended after its own. It keeps its reservation, and queues apart from them.
  if (expands_unusually_) turn.client |= kRepeatedJobs;
  const size_t needed = expands_unusually_ ? 0 : reserved_;
  ++state_.pending_jobs;
  BrokerShard& home = state_.home;
  if (!would_stall(state_, turn, needed) && home.helpers->submit(home.shard, job_, turn, state_.loan, needed)) return;
  --state_.pending_jobs;
  home.helpers->release(state_.loan, reserved_ - needed);
  log_limit(Limit::kWorkerQueue, state_.request.connection().client.host);
  slot_.refuse(ErrorCode::kRequestTimedOut, "too many batches are waiting to be decompressed or compressed");
}

void ProduceJob::work(HelperContext& context) {
  const size_t usual_output = std::max(kUsualOutput, slot_.batch.size() * kMostGrowth);
  const size_t limit = expands_unusually_ ? max_output_ : std::min(max_output_, usual_output);
  prepared_ = prepare(slot_.batch, rules_, {.max_output = limit, .final = limit == max_output_},
                      &static_cast<BrokerHelperContext&>(context).codecs);
}

// The estimate follows the compressed size. A batch that expands far more must not occupy the workers as a short job,
// because handshakes and the small batches of other clients would wait for it.
void ProduceJob::repeat_as_long_job() {
  expands_unusually_ = true;
  cpu_ns_ = 0;
  submit();
}

void ProduceJob::done(Shard&) {
  if (state_.request.quota != nullptr) state_.request.quota->charge_worker(state_.home, state_.request, cpu_ns_);
  if (prepared_.needs_more)
    repeat_as_long_job();
  else
    take_result();
  if (--state_.pending_jobs == 0) state_.produce.order().ready(state_);
}

void ProduceJob::take_result() {
  if (prepared_.exceeds_output) log_limit(Limit::kDecompressedBatch, state_.request.connection().client.host);
  size_t kept = std::min(reserved_, prepared_.rebuilt.capacity());
  // A client that gets MESSAGE_TOO_LARGE splits the batch and sends less in one request.
  bool fits = kept == 0 || state_.rebuilt_bytes + kept <=
                               memory_budgets(state_.home.config, state_.home.shard.count()).recompressed_batches;
  if (!fits) kept = 0;
  state_.rebuilt_bytes += kept;
  state_.home.helpers->release(state_.loan, reserved_ - kept);
  if (fits) {
    take(slot_, std::move(prepared_), rules_, kept);
  } else {
    prepared_ = {};
    log_limit(Limit::kRecompressedBatches, state_.request.connection().client.host);
    slot_.refuse(ErrorCode::kMessageTooLarge, "the recompressed batches of the request need too much memory");
  }
}

void prepare_slot(ProduceState& state, ProduceSlot& slot, const storage::LogConfig& config) {
  BatchRules rules = BatchRules::of(config, state.now_ms);
  PrepareLimits limits = inline_limits(state, BatchView(slot.batch), rules);
  if (limits.max_output > 0) {
    const size_t speed = decompression_speed(BatchView(slot.batch).codec());
    PreparedBatch prepared = prepare(slot.batch, rules, limits, &state.produce.contexts());
    // The check of an invalid batch does not report how much it has decompressed.
    const bool failed = prepared.needs_more || prepared.error != ErrorCode::kNone;
    if (!limits.final)
      state.produce.worked_inline(failed               ? ProduceShard::kInlineOutput
                                  : limits.may_rebuild ? ProduceShard::kRebuildWork
                                                       : prepared.plain_bytes / speed);
    if (!prepared.needs_more) return take(slot, std::move(prepared), rules, 0);
  }
  slot.job = &state.request.make_state<ProduceJob>(state, slot, rules);
  state.has_jobs = true;
}

void release_rebuilt(ProduceState& state) {
  size_t reserved = 0;
  for (ProduceSlot& slot : state.slots) {
    if (slot.rebuilt != nullptr) reserved += slot.rebuilt->reserved;
    slot.rebuilt.reset();
  }
  if (state.output_watch != nullptr && !std::exchange(state.output_watch, nullptr)->end()) return;
  state.home.helpers->release(state.loan, reserved);
}

}  // namespace pelton::broker
