// The part of the Fetcher that finds start offsets, with OffsetFetch and ListOffsets.
#include <algorithm>

#include "client/call/queries.h"
#include "client/consumer/fetcher.h"

namespace pelton::client::detail {

void Fetcher::start_lookups() {
  for (auto& [broker, asked] : std::exchange(lookups_, {})) {
    if (broker == kAnyBroker) {
      look_up_committed(std::move(asked));
    } else {
      look_up_offsets(broker, std::move(asked));
    }
  }
}

void Fetcher::look_up_committed(std::vector<Asked> asked) {
  struct Query {
    std::vector<TopicPartition> partitions;
    CommitMap offsets;
    PartitionErrors failures;
  };
  auto query = std::make_shared<Query>();
  for (const Asked& one : asked) query->partitions.push_back(*one.partition->id);
  std::ranges::sort(query->partitions, std::less{});

  auto attempt = [this, query](Call& call) {
    membership_.fetch_committed(call, query->partitions, query->offsets, &query->failures);
  };
  auto done = [this, query, asked = std::move(asked)](const Error& error) {
    step([&] {
      for (const Asked& one : asked) {
        if (!one.current()) continue;
        one.partition->lookup_generation = 0;
        if (error) {
          retry_or_fail(*one.partition, error);
        } else if (auto failure = query->failures.find(*one.partition->id); failure != query->failures.end()) {
          retry_or_fail(*one.partition, failure->second);
        } else if (auto found = query->offsets.find(*one.partition->id); found != query->offsets.end()) {
          found_position(*one.partition, Lookup::kNone,
                         {found->second.offset, std::max(found->second.leader_epoch, -1)});
        } else {
          found_position(*one.partition, Lookup::kPolicy, {});
        }
      }
    });
  };
  // Commits reach the loop as tasks. The lookup takes the same way, so that it cannot overtake an earlier commit.
  caller_.runtime().post([this, attempt, done = std::move(done)]() mutable {
    if (stopped_) return;
    caller_.start({.timeout_ms = config_.client.request_timeout_ms, .ordered = true}, attempt, std::move(done));
  });
}

void Fetcher::look_up_offsets(int32_t leader, std::vector<Asked> asked) {
  OffsetQueries queries;
  for (const Asked& one : asked) {
    Lookup lookup = one.partition->lookup;
    int64_t timestamp = lookup == Lookup::kEarliest ? kEarliestOffset : kLatestOffset;
    if (lookup == Lookup::kPolicy && config_.offset_reset == OffsetReset::kEarliest) timestamp = kEarliestOffset;
    if (lookup == Lookup::kPolicy && config_.offset_reset == OffsetReset::kByDuration) {
      timestamp = std::max<int64_t>(loop().wall_ms() - config_.reset_duration_ms, 0);
    }
    queries[*one.partition->id] = {timestamp, one.leader_epoch};
  }
  auto results = std::make_shared<std::map<TopicPartition, Expected<OffsetAndTimestamp>>>();

  auto attempt = [this, leader, results, queries = std::move(queries)](Call& call) {
    query_offsets(call, leader, queries, config_.read_committed,
                  [results](const TopicPartition& id, const Expected<OffsetAndTimestamp>& offset) {
                    results->emplace(id, offset);
                  });
  };
  auto done = [this, results, asked = std::move(asked)](const Error& error) {
    step([&] {
      for (const Asked& one : asked) {
        if (!one.current()) continue;
        one.partition->lookup_generation = 0;
        Expected<OffsetAndTimestamp> offset =
            error ? Expected<OffsetAndTimestamp>(error) : results->at(*one.partition->id);
        if (!offset) {
          retry_or_fail(*one.partition, offset.error());
        } else if (is_outdated(*one.partition->id, one.topic_id, one.leader_epoch)) {
          reconcile(*one.partition);
        } else {
          // With by_duration, a partition without recent records starts at its end.
          found_position(*one.partition, offset->offset < 0 ? Lookup::kLatest : Lookup::kNone, {offset->offset});
        }
      }
    });
  };
  // The leader may change, so each partition retries by itself.
  caller_.start({.timeout_ms = config_.client.request_timeout_ms, .retries = false}, std::move(attempt),
                std::move(done));
}

void Fetcher::found_position(AssignedPartition& partition, Lookup lookup, Position position) {
  if (partition.failed) return;
  assignment_.jump(partition, lookup, position);
  positions_changed_ = true;
  reconcile(partition);
}

}  // namespace pelton::client::detail
