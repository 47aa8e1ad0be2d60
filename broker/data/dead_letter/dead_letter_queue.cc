#include "broker/data/dead_letter/dead_letter_queue.h"

#include <algorithm>
#include <string>

#include "broker/core/common/helper_context.h"
#include "broker/core/metadata/group_settings.h"
#include "broker/core/request/controller_client.h"
#include "broker/data/dead_letter/dead_letter_batch.h"
#include "broker/data/dead_letter/dead_letter_topic.h"
#include "broker/data/partition_client/source_reader.h"
#include "reactor/base/printable.h"

namespace pelton::broker::share {
namespace {

constexpr size_t kMaxDeadLetters = 65'536;
constexpr size_t kMaxDeadLettersPerLane = 4'096;
constexpr size_t kMaxDeadLettersPerRound = 1'024;
constexpr size_t kMaxPreparingLanes = 4;
constexpr size_t kMaxDeadLetterBytesInFlight = size_t{32} << 20;
constexpr uint32_t kDeadLetterReadBytes = uint32_t{1} << 20;
constexpr uint64_t kHeadersOnlyCostNs = 1'000'000;
constexpr std::string_view kBlockedAdvice =
    "The records stay unfinished and can stall their partition; fix the topic, or change or remove the group's "
    "errors.deadletterqueue.topic.name";

}  // namespace

struct DeadLetterQueue::Lane {
  struct Letters {
    DeadRange range;  // It shrinks as rounds cover it.
    Callback done;
  };

  Lane(DeadLetterQueue& its_owner, const ShareKey& its_key)
      : owner(its_owner), key(its_key), reader(owner.here_, owner.remote_, key.topic_id, key.partition) {}

  void work(HelperContext& context) {
    batch = build_dead_letters(input, &static_cast<BrokerHelperContext&>(context).codecs);
  }
  void on_built(Shard& /*shard*/) { owner.produce(*this); }

  DeadLetterQueue& owner;
  const ShareKey& key;
  std::multimap<int64_t, Letters> queued;  // The key is the first offset.
  std::vector<Letters> in_round;
  Uuid target;  // This is the id of the dead-letter topic in this round.
  SourceReader reader;
  // These two belong to the worker while the job is away.
  DeadLetterInput input;
  DeadLetterBatch batch;
  HelperJob job = HelperJob::bind<&Lane::work, &Lane::on_built>(this);
};

DeadLetterQueue::DeadLetterQueue(BrokerShard& here, ControllerClient& controller, PeerShard& peers,
                                 const Sharded<LocalLeader>& leaders, RemoteReader* remote)
    : here_(here),
      controller_(controller),
      remote_(remote),
      producer_(here, peers, leaders),
      blocked_(here.shard.loop(), LogLevel::kWarn, "failures to write dead letters") {}

DeadLetterQueue::~DeadLetterQueue() = default;

void DeadLetterQueue::send(DeadLetters letters, Callback done) {
  CHECK(letters.first_offset <= letters.last_offset && letters.last_offset < INT64_MAX);
  auto found = lanes_.find(letters.key);
  if (letters_ >= kMaxDeadLetters ||
      (found != lanes_.end() && found->second->queued.size() >= kMaxDeadLettersPerLane)) {
    return report(std::move(done), proto::ErrorCode::kThrottlingQuotaExceeded);
  }
  if (found == lanes_.end()) {
    found = lanes_.try_emplace(std::move(letters.key)).first;
    found->second = std::make_unique<Lane>(*this, found->first);
    ready_.push_back(found->second.get());
    here_.shard.loop().at_turn_end(dispatch_);
  }
  ++letters_;
  const DeadRange range{letters.first_offset, letters.last_offset, letters.delivery_count, letters.cause};
  found->second->queued.emplace(range.first_offset, Lane::Letters{range, std::move(done)});
}

void DeadLetterQueue::report(Callback done, proto::ErrorCode error) {
  results_.emplace_back(std::move(done), error);
  here_.shard.loop().at_turn_end(dispatch_);
}

void DeadLetterQueue::dispatch() {
  for (auto& [done, error] : std::exchange(results_, {})) done(error);
  while (!ready_.empty() && preparing_ < kMaxPreparingLanes && bytes_in_flight_ < kMaxDeadLetterBytesInFlight) {
    Lane& lane = *ready_.front();
    ready_.pop_front();
    start_round(lane);
  }
}

void DeadLetterQueue::start_round(Lane& lane) {
  const CatalogSnapshot& catalog = *here_.catalog;
  const TopicInfo* source = catalog.find(lane.key.topic_id);
  if (source == nullptr || here_.stopping) return fail(lane, proto::ErrorCode::kNotLeaderOrFollower);
  const ShareSettings settings = share_settings(catalog, lane.key.group_id);
  const std::string& name = settings.dead_letter_topic;
  if (name.empty()) return fail(lane, proto::ErrorCode::kInvalidConfig);
  if (const std::string_view fault = check_dead_letter_topic(catalog, name); !fault.empty()) {
    blocked_.tell("Share group {} cannot write the dead letters of {}-{}: topic {} is not usable because {}. {}",
                  printable(lane.key.group_id), source->name, lane.key.partition, printable(name), fault,
                  kBlockedAdvice);
    return fail(lane, proto::ErrorCode::kInvalidConfig);
  }
  const TopicInfo* target = catalog.find(name);
  if (target == nullptr) {
    controller_.create_own_topic(
        {name, {{std::string(kDeadLetterTopicConfig), "true"}, {"message.timestamp.type", "CreateTime"}}});
    return fail(lane, proto::ErrorCode::kUnknownTopicOrPartition);
  }
  const int64_t now_ms = here_.shard.loop().wall_ms();
  lane.target = target->id;
  lane.input = {lane.key.group_id, source->name, lane.key.partition, now_ms,
                BatchRules::of(target->log_config, now_ms)};
  size_t& largest_batch = lane.input.rules.largest_batch;
  largest_batch = std::min(largest_batch, static_cast<size_t>(target->log_config.segment_bytes));
  std::vector<DeadRange>& ranges = lane.input.ranges;
  while (!lane.queued.empty() && ranges.size() < kMaxDeadLettersPerRound &&
         (ranges.empty() || lane.queued.begin()->first > ranges.back().last_offset)) {
    lane.in_round.push_back(std::move(lane.queued.extract(lane.queued.begin()).mapped()));
    ranges.push_back(lane.in_round.back().range);
  }
  ++preparing_;
  if (!settings.copy_dead_letters) return build(lane);
  const bool single = ranges.front().first_offset == ranges.back().last_offset;
  lane.reader.read(ranges.front().first_offset, single ? 1 : kDeadLetterReadBytes,
                   [this, &lane](proto::ErrorCode error, std::vector<uint8_t> batches) {
                     lane.input.source = std::move(batches);
                     if (error == proto::ErrorCode::kNone) return build(lane);
                     --preparing_;
                     fail(lane, error);
                   });
}

void DeadLetterQueue::build(Lane& lane) {
  const HelperTurn headers_only{.client = HelperTurn::kBrokerShort, .cost_ns = kHeadersOnlyCostNs};
  const HelperTurn turn = lane.input.source.empty() ? headers_only : HelperTurn{};
  if (!here_.stopping && here_.helpers->submit(here_.shard, lane.job, turn)) return;
  --preparing_;
  fail(lane, proto::ErrorCode::kRequestTimedOut);
}

void DeadLetterQueue::produce(Lane& lane) {
  --preparing_;
  here_.shard.loop().at_turn_end(dispatch_);
  lane.input = {};
  // At shutdown the codecs give up, and their error must not count as a rejection of the records.
  if (here_.stopping) return fail(lane, proto::ErrorCode::kNotLeaderOrFollower);
  const TopicInfo* target = here_.catalog->find(lane.target);
  if (target == nullptr || target->partitions.empty()) return fail(lane, proto::ErrorCode::kUnknownTopicOrPartition);
  if (lane.batch.error != proto::ErrorCode::kNone) return finish_round(lane, lane.batch.error);
  const size_t bytes = lane.batch.bytes.size();
  bytes_in_flight_ += bytes;
  producer_.produce(*target, target->partitions[static_cast<size_t>(lane.key.partition) % target->partitions.size()],
                    std::move(lane.batch.bytes), [this, &lane, bytes](const PartitionClient::Outcome& outcome) {
                      bytes_in_flight_ -= bytes;
                      finish_round(lane, outcome.error);
                    });
}

void DeadLetterQueue::finish_round(Lane& lane, proto::ErrorCode error) {
  if (error != proto::ErrorCode::kNone) {
    if (!proto::retriable(error)) {
      blocked_.tell("The dead-letter topic of share group {} rejects its records with {}. {}",
                    printable(lane.key.group_id), proto::name(error), kBlockedAdvice);
    }
    return fail(lane, error);
  }
  for (Lane::Letters& letters : std::exchange(lane.in_round, {})) {
    DeadRange& range = letters.range;
    range.first_offset = std::max(range.first_offset, lane.batch.end_offset);
    if (const int64_t next = range.first_offset; next <= range.last_offset) {
      lane.queued.emplace(next, std::move(letters));
    } else {
      --letters_;
      report(std::move(letters.done), proto::ErrorCode::kNone);
    }
  }
  here_.shard.loop().at_turn_end(dispatch_);
  if (!lane.queued.empty()) return ready_.push_back(&lane);
  lanes_.erase(lanes_.find(lane.key));
}

void DeadLetterQueue::fail(Lane& lane, proto::ErrorCode error) {
  letters_ -= lane.in_round.size() + lane.queued.size();
  for (Lane::Letters& letters : lane.in_round) report(std::move(letters.done), error);
  for (auto& [offset, letters] : lane.queued) report(std::move(letters.done), error);
  lanes_.erase(lanes_.find(lane.key));
}

}  // namespace pelton::broker::share
