// The part of the ConsumerCore that stores and commits offsets.
#include <algorithm>
#include <cstdint>
#include <list>
#include <mutex>
#include <utility>

#include "client/consumer/consumer_core.h"

namespace pelton::client::detail {
namespace {

Error needs_group() { return {ErrorCode::kInvalidArgument, "committed offsets need the property group.id"}; }

Error check_commit(const ConsumerConfig& config, const CommitMap& offsets) {
  if (config.group_id.empty()) return needs_group();
  for (const auto& [partition, commit] : offsets) {
    if (Error error = check_partition(partition)) return error;
    if (commit.offset < 0 || commit.metadata.size() > INT16_MAX) {
      return {ErrorCode::kInvalidArgument,
              "the commit for " + partition_name(partition) + " has a negative offset or too much metadata"};
    }
  }
  return {};
}

// Asynchronous commits have the same limit, so that none is still being retried after its partition has been released.
CallOptions release_options(const ConsumerConfig& config) {
  return {.timeout_ms = std::min(config.api_timeout_ms, config.client.request_timeout_ms), .ordered = true};
}

}  // namespace

// Returns the offsets for a commit that names none.
CommitMap ConsumerCore::positions() {
  CommitMap result;
  for (const auto& [id, partition] : assignment_.partitions()) {
    const Position& position = partition->position;
    CommittedOffset commit = partition->stored;
    if (config_.auto_store) commit = {position.offset, {}, position.epoch};
    if (commit.offset >= 0) result.emplace_hint(result.end(), id, std::move(commit));
  }
  return result;
}

void ConsumerCore::commit_in_background(CommitMap offsets) {
  if (offsets.empty()) return;
  commits_.seal();
  ++background_commits_;
  caller_.post(
      {.timeout_ms = config_.client.request_timeout_ms, .ordered = true},
      [this, stamp = group_.stamp(), offsets = std::move(offsets)](Call& call) {
        membership_.commit(call, stamp, offsets);
      },
      [this](const Error& error) {
        --background_commits_;
        if (error) config_.client.log(LogLevel::kWarn, "an automatic commit failed: " + error.message());
      });
}

Error ConsumerCore::commit_positions() {
  std::unique_lock reading(reading_);
  std::unique_lock lock(assignment_.mutex);
  CommitMap offsets = positions();
  reading.unlock();
  return commit_and_wait(std::move(lock), offsets);
}

Error ConsumerCore::commit(const CommitMap& offsets) {
  return commit_and_wait(std::unique_lock(assignment_.mutex), offsets);
}

// Waits for the earlier commits, and with enable.auto.commit also commits the offsets.
Error ConsumerCore::commit_before_release(CommitStamp stamp, const CommitMap& offsets) {
  bool commits = config_.auto_commit && !offsets.empty();
  if (!commits && background_commits_ == 0 && awaited_commits_ == 0) return {};
  std::unique_lock lock(assignment_.mutex);
  commits_.seal();
  lock.unlock();
  return caller_.run(release_options(config_), [&](Call& call) {
    if (commits) membership_.commit(call, stamp, offsets);
  });
}

Error ConsumerCore::commit_and_wait(std::unique_lock<std::mutex> lock, const CommitMap& offsets) {
  if (Error error = check_commit(config_, offsets)) return error;
  commits_.seal();
  CommitStamp stamp = group_.stamp();
  // A revocation waits for this commit, so that the next owner starts at its offsets.
  bool awaited = !group_.held.empty();
  if (awaited) ++awaited_commits_;
  lock.unlock();
  Error error = caller_.run({.timeout_ms = config_.api_timeout_ms, .ordered = true}, [&](Call& call) {
    if (!offsets.empty()) membership_.commit(call, stamp, offsets);
  });
  if (awaited) --awaited_commits_;
  return error;
}

Error ConsumerCore::commit_async(const CommitMap* offsets, Consumer::CommitCallback callback) {
  std::lock_guard lock(assignment_.mutex);
  if (closed_) return client_closed();
  CommitMap current;
  if (offsets == nullptr) {
    current = positions();
    offsets = &current;
  }
  if (Error error = check_commit(config_, *offsets)) return error;
  if (commits_.full()) {
    return {ErrorCode::kBufferExhausted, "too many asynchronous commits wait for the broker or for poll()"};
  }
  if (CommitQueue::Batch* batch = commits_.add(group_.term, *offsets, std::move(callback))) send_commits(*batch);
  return {};
}

void ConsumerCore::send_commits(CommitQueue::Batch& batch) {
  auto attempt = [this, &batch, stamp = group_.stamp()](Call& call) {
    std::unique_lock lock(assignment_.mutex);
    batch.sealed = true;
    lock.unlock();
    if (!batch.offsets.empty()) membership_.commit(call, stamp, batch.offsets);
  };
  auto done = [this, &batch](const Error& error) {
    if (error) config_.client.log(LogLevel::kWarn, "an asynchronous commit failed: " + error.message());
    std::lock_guard lock(assignment_.mutex);
    --awaited_commits_;
    commits_.finish(batch, error);
    if (commits_.has_results()) assignment_.progress.notify_all();
  };
  ++awaited_commits_;
  caller_.post(release_options(config_), attempt, done);
}

void ConsumerCore::run_commit_callbacks(Access& access) {
  std::list<CommitQueue::Batch> results = commits_.take_results();
  run_exclusively(access, [&]() noexcept {
    for (const CommitQueue::Batch& batch : results) {
      for (const CommitQueue::Waiter& waiter : batch.waiters) waiter.callback(batch.error, waiter.offsets);
    }
    // The destructor of a callback may call the consumer too.
    results.clear();
  });
}

Error ConsumerCore::store_offsets(const CommitMap& offsets) {
  if (config_.auto_store) return {ErrorCode::kInvalidArgument, "storing offsets needs enable.auto.offset.store=false"};
  if (Error error = check_commit(config_, offsets)) return error;
  std::lock_guard lock(assignment_.mutex);
  for (const auto& [id, commit] : offsets) {
    if (auto found = find(id); !found) return found.error();
  }
  for (const auto& [id, commit] : offsets) (*find(id))->stored = commit;
  offsets_stored_ += offsets.size();
  return {};
}

Expected<CommitMap> ConsumerCore::committed(const Partitions& partitions) {
  if (config_.group_id.empty()) return needs_group();
  for (const TopicPartition& partition : partitions) {
    if (Error error = check_partition(partition)) return error;
  }
  CommitMap result;
  Error error = caller_.run({.timeout_ms = config_.api_timeout_ms, .ordered = true}, [&](Call& call) {
    if (!partitions.empty()) membership_.fetch_committed(call, partitions, result);
  });
  if (error) return error;
  return result;
}

}  // namespace pelton::client::detail
