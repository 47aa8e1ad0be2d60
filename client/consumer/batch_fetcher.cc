// BatchFetcher, and the part of ConsumerCore that only it uses.
#include "client/consumer/batch_fetcher.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "client/consumer/consumer_core.h"

namespace pelton::client::detail {
namespace {

// A smaller limit would seldom hold a batch, and would only cost round trips.
constexpr size_t kMinRequestedBytes = 1024;

FetchedBatches result_of(const AssignedPartition& partition, const BatchRequest& request) {
  const Chunk& chunk = partition.chunks.front();
  FetchedBatches result{.partition = *partition.id,
                        .error = chunk.is_eof() ? Error() : chunk.error,
                        .first_offset = std::min(request.offset, chunk.reader.batch_offset()),
                        .next_offset = partition.fetch_position.offset,
                        .bytes = chunk.received_bytes,
                        .data = chunk.response ? std::make_shared<const Chunk>(chunk) : nullptr};
  // Only auto.offset.reset moves the position back, and the records there were not requested.
  if (!result.error && chunk.reader.position().offset < request.offset) {
    result.error = {ErrorCode::kOffsetOutOfRange,
                    partition_name(*partition.id) + " ends before offset " + std::to_string(request.offset)};
  }
  return result;
}

}  // namespace

Error ConsumerCore::request_batches(const BatchFetcher::Requests& requests) {
  for (const auto& [id, request] : requests) {
    if (Error error = check_partition(id)) return error;
    if (request.offset < 0) return {ErrorCode::kInvalidArgument, "an offset must not be negative"};
  }
  const Access access(*this);
  for (const auto& [id, request] : requests) {
    AssignedPartition& partition = assignment_.add(id);
    assignment_.seek(partition, Lookup::kNone, {request.offset});
    assignment_.set_paused(partition, false);
    // The batches of a partition usually have similar sizes.
    const size_t likely_batch_bytes = partition.batch_bytes + (partition.batch_bytes / 4);
    partition.request = {request.offset, std::max({request.bytes, likely_batch_bytes, kMinRequestedBytes})};
  }
  return {};
}

Expected<std::vector<FetchedBatches>> ConsumerCore::take_batches(std::chrono::milliseconds timeout) {
  const uint64_t deadline_ns = now_ns() + ns_of_ms(timeout.count());
  std::vector<FetchedBatches> results;
  for (Access access(*this);; access.wait(deadline_ns)) {
    if (assignment_.fatal_error) return std::exchange(assignment_.fatal_error, {});
    while (AssignedPartition* partition = assignment_.next_ready()) {
      if (const auto request = partition->request) {
        results.push_back(result_of(*partition, *request));
        assignment_.seek(*partition, Lookup::kNone, partition->fetch_position);
      }
      assignment_.set_paused(*partition, true);
    }
    if (!results.empty() || now_ns() >= deadline_ns) return results;
  }
}

Error ConsumerCore::read_batches(const FetchedBatches& batches, int64_t offset,
                                 const std::function<bool(const ConsumerRecord&)>& visit) {
  if (batches.error || !batches.data) return batches.error;
  RecordReader reader = batches.data->reader.starting_at(offset);
  while (!reader.finished()) {
    PolledRecords out;
    std::unique_lock lock(reading_);
    const Error error = reader.read(config_, batches.partition, decompressor_, out);
    lock.unlock();
    if (!std::ranges::all_of(out.records, std::cref(visit))) break;
    if (error) return reading_error(batches.partition, reader.position(), error);
  }
  return {};
}

Expected<BatchFetcher> BatchFetcher::create(const Properties& properties, ConsumerOptions options) {
  auto config = read_consumer_config(properties, std::move(options.log), std::move(options.token_callback));
  if (!config) return config.error();
  // A request moves its partition's position, which a consumer with a group would commit.
  if (!config->group_id.empty()) return Error(ErrorCode::kInvalidArgument, "record lookups cannot have a group.id");
  auto runtime = Runtime::create(config->client, true);
  if (!runtime) return runtime.error();
  return BatchFetcher(std::make_shared<ConsumerCore>(std::move(*config), std::move(*runtime)));
}

Error BatchFetcher::request(const Requests& requests) { return core_->request_batches(requests); }

Expected<std::vector<FetchedBatches>> BatchFetcher::take(std::chrono::milliseconds timeout) {
  return core_->take_batches(timeout);
}

Error BatchFetcher::read(const FetchedBatches& batches, int64_t offset,
                         const std::function<bool(const ConsumerRecord&)>& visit) {
  return core_->read_batches(batches, offset, visit);
}

Error BatchFetcher::clear() { return core_->assign({}); }

Expected<Consumer::Offsets> BatchFetcher::end_offsets(const Consumer::Partitions& partitions) {
  const ConsumerConfig& config = core_->config();
  return list_offsets(core_->caller(), config.api_timeout_ms, partitions, kLatestOffset, config.read_committed);
}

}  // namespace pelton::client::detail
