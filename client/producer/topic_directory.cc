#include "client/producer/topic_directory.h"

#include <algorithm>
#include <string>
#include <utility>

#include "client/producer/reporter.h"

namespace pelton::client::detail::produce {
namespace {

constexpr int64_t kErrorCopyIntervalMs = 50;

bool is_legal_topic_name(std::string_view name) {
  auto legal = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' ||
           c == '-';
  };
  return !name.empty() && name.size() <= 249 && name != "." && name != ".." && std::ranges::all_of(name, legal);
}

}  // namespace

Expected<Topic*> TopicDirectory::add(std::string_view name) {
  if (is_legal_topic_name(name)) return &table_.find_or_add(name);
  return Error(ErrorCode::kInvalidTopic, "'" + std::string(name.substr(0, 300)) +
                                             "' is not a topic name; use 1 to 249 letters, digits, '.', '_' or '-'");
}

Expected<int32_t> TopicDirectory::wait_for(Topic& topic, int32_t partition, WaitBudget& budget) {
  std::unique_lock lock(topic.mutex);
  const uint64_t refreshes = topic.refreshes;
  auto present = [&] { return topic.open_partitions > std::max(partition, 0); };
  auto refused = [&] { return topic.refreshes != refreshes && is_permanent(topic.error); };
  if (present()) return topic.open_partitions.load();
  ++topic.waiters;
  ++waiters_;
  topic.changed.wait_until(lock, budget.deadline(), [&] {
    if (present() || closed_ || refused()) return true;
    post_refresh(topic);
    return false;
  });
  --waiters_;
  --topic.waiters;
  if (present()) return topic.open_partitions.load();
  if (closed_) return closed_error();
  return refused() ? topic.error : timeout_error(topic, partition);
}

void TopicDirectory::post_refresh(Topic& topic) {
  topic.used = true;
  if (std::exchange(topic.refresh_posted, true)) return;
  runtime_.post([this, &topic] {
    {
      std::lock_guard lock(topic.mutex);
      topic.refresh_posted = false;
    }
    copy_connection_error();
    refresh(topic);
  });
}

Error TopicDirectory::timeout_error(const Topic& topic, int32_t partition) {
  std::string message = topic.known ? "Partition " + std::to_string(partition) + " of topic " + topic.name +
                                          ", which has " + std::to_string(topic.partition_count()) + " partitions,"
                                    : "Topic " + topic.name;
  message += " is not in the metadata after max.block.ms (" + std::to_string(config_.max_block_ms) + " ms)";
  std::lock_guard lock(error_mutex_);
  if (const Error& cause = topic.error ? topic.error : connection_error_) message += ": " + cause.message();
  return {ErrorCode::kTimedOut, std::move(message)};
}

void TopicDirectory::close() {
  closed_ = true;
  for (Topic* topic : table_.all()) {
    std::lock_guard lock(topic->mutex);
    topic->changed.notify_all();
  }
}

void TopicDirectory::refresh(Topic& topic) {
  if (stopped_) return;
  if (std::exchange(topic.watched, true)) return cluster_.request_refresh();
  cluster_.watch(topic.name);
  Loop& loop = runtime_.loop();
  if (!idle_timer_.active()) loop.timers().start(idle_timer_, loop.now_ns() + ns_of_ms(config_.metadata_max_idle_ms));
}

void TopicDirectory::update(Topic& topic, const TopicMetadata& metadata) {
  topic.metadata = cluster_.topic(topic.name);
  if (!metadata.id.is_zero()) topic.id = metadata.id;
  if (!metadata.partitions.empty()) topic.set_partitions(metadata.partitions);
  std::lock_guard lock(topic.mutex);
  ++topic.refreshes;
  topic.error = metadata.error;
  topic.publish();
}

void TopicDirectory::fail_waiters(const Error& error) {
  for (Topic* topic : table_.all()) {
    std::lock_guard lock(topic->mutex);
    ++topic->refreshes;
    topic->error = error;
    topic->publish();
  }
}

void TopicDirectory::stop() {
  stopped_ = true;
  runtime_.loop().timers().cancel(idle_timer_);
  runtime_.loop().timers().cancel(error_timer_);
}

void TopicDirectory::forget_idle_topics() {
  bool any_watched = false;
  for (Topic* topic : table_.all()) {
    if (!topic->watched) continue;
    std::unique_lock lock(topic->mutex);
    if (topic->used.exchange(false) || topic->waiters > 0 || topic->parked_records > 0 || topic->busy_routes > 0) {
      any_watched = true;
      continue;
    }
    topic->known = false;
    topic->publish();
    lock.unlock();
    topic->watched = false;
    topic->metadata = nullptr;
    cluster_.unwatch(topic->name);
  }
  Loop& loop = runtime_.loop();
  if (any_watched) loop.timers().start(idle_timer_, loop.now_ns() + ns_of_ms(config_.metadata_max_idle_ms));
}

void TopicDirectory::copy_connection_error() {
  if (stopped_) return;
  {
    std::lock_guard lock(error_mutex_);
    connection_error_ = cluster_.last_connection_error();
  }
  Loop& loop = runtime_.loop();
  if (waiters_ > 0) loop.timers().start(error_timer_, loop.now_ns() + ns_of_ms(kErrorCopyIntervalMs));
}

}  // namespace pelton::client::detail::produce
