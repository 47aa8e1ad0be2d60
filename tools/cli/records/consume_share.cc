#include "tools/cli/records/consume_share.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <climits>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>

#include "reactor/base/printable.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/records/record_printer.h"

namespace pelton::cli {
namespace {

constexpr std::string_view kShareOffsetReset = "share.auto.offset.reset";

// A suggested command names the group only if a shell would pass the name on unchanged.
std::string_view as_argument(std::string_view group) {
  constexpr std::string_view kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  return group.find_first_not_of(kPlain) == std::string_view::npos && !group.starts_with('-') ? group : "GROUP";
}

std::string group_setting_command(std::string_view group, std::string_view name, std::string_view value) {
  return fmt::format("'pelton-cli config set --group {} {}={}'", as_argument(group), name, value);
}

// The broker decides which records a member gets, so these choices belong to the group.
void reject_contradictions(Arguments& arguments, const std::string& group) {
  arguments.exclusive({"--share-group", "--group"});
  const Arguments::Pairs properties = arguments.pairs("--command-property");
  auto reject = [&](const std::string& name, std::string_view advice) {
    if (name.starts_with("--") ? arguments.has(name) : properties.contains(name)) {
      arguments.fail(fmt::format("--share-group and {} cannot be used together: {}", name, advice));
    }
  };
  for (const char* name : {"--from-beginning", "auto.offset.reset"}) {
    reject(name, "before the group first reads, run " + group_setting_command(group, kShareOffsetReset, "earliest"));
  }
  for (const char* name : {"--offset", "--from-time"}) {
    reject(name, "move the group with 'pelton-cli group reset-offsets --share'");
  }
  for (const char* name : {"--isolation-level", "isolation.level"}) {
    reject(name, "run " + group_setting_command(group, "share.isolation.level", "read_committed"));
  }
  reject("--last", "the group decides where its members start");
  reject("--partition", "the broker assigns the partitions");
  reject("--exit-at-end", "other members may get the last records, so use --timeout-ms");
  for (const char* name : {"share.acknowledgement.mode", "enable.auto.commit"}) {
    reject(name, "this command accepts each record after it has been written");
  }
}

// The note is only advice, so a lookup that is denied omits it.
void note_start_of_new_group(client::Admin& admin, const std::string& group) {
  if (admin.describe_group(group).error().code() != ErrorCode::kGroupIdNotFound) return;
  auto settings = admin.describe_configs({client::ConfigResourceType::kGroup, group});
  if (!settings) return;
  auto reset = std::ranges::find(*settings, kShareOffsetReset, &client::ConfigEntry::name);
  if (reset == settings->end() || reset->source == client::ConfigSource::kGroup) return;
  report(
      fmt::format("note: share group '{}' is new and starts at the end of the topic; to read older records, stop and "
                  "run 'pelton-cli group reset-offsets {} --all-topics --to-earliest --execute', or set {}=earliest "
                  "with 'pelton-cli config set --group' before a group's first use",
                  printable(group), as_argument(group), kShareOffsetReset));
}

Error check_topic_and_group(Clients& clients, const std::string& topic, const std::string& group) {
  auto admin = clients.admin();
  if (!admin) return admin.error();
  Error error = admin->describe_topic(topic).error();
  if (!error) note_start_of_new_group(*admin, group);
  return error.code() == ErrorCode::kUnknownTopicOrPartition ? no_such_topic(topic) : error;
}

// Holds the records that have not been written yet. A thread renews their locks, because a write can block for any
// time.
class UnwrittenRecords {
 public:
  explicit UnwrittenRecords(client::ShareConsumer& consumer)
      : consumer_(consumer), thread_([this] { keep_renewing(); }) {}
  UnwrittenRecords(const UnwrittenRecords&) = delete;
  UnwrittenRecords& operator=(const UnwrittenRecords&) = delete;
  ~UnwrittenRecords() {
    std::unique_lock lock(mutex_);
    stopped_ = true;
    stop_.notify_one();
    lock.unlock();
    thread_.join();
  }

  void hold(const client::ShareRecords& records) {
    std::lock_guard lock(mutex_);
    records_ = records;
    accepted_ = 0;
    renewed_ = std::chrono::steady_clock::now();
  }

  // Accepts the held records before the index `end`.
  Error accept_up_to(size_t end) {
    std::lock_guard lock(mutex_);
    for (; accepted_ < end; ++accepted_) {
      if (Error error = consumer_.acknowledge(records_[accepted_])) return error;
    }
    return {};
  }

 private:
  void keep_renewing() {
    std::unique_lock lock(mutex_);
    while (!stop_.wait_for(lock, kWaitSlice, [this] { return stopped_; })) {
      const auto now = std::chrono::steady_clock::now();
      if (now - renewed_ < consumer_.acquisition_lock_timeout() / 4) continue;
      renewed_ = now;
      for (const client::ShareRecord& record : std::span(records_).subspan(accepted_)) {
        // Accepting the record reports the same error.
        if (consumer_.acknowledge(record, client::AcknowledgeType::kRenew)) break;
      }
    }
  }

  client::ShareConsumer& consumer_;
  std::mutex mutex_;  // It guards the members below.
  std::condition_variable stop_;
  bool stopped_ = false;
  client::ShareRecords records_;
  size_t accepted_ = 0;
  std::chrono::steady_clock::time_point renewed_;
  std::thread thread_;
};

class ShareRun {
 public:
  explicit ShareRun(Arguments& arguments)
      : remaining_(arguments.number("--max-messages", 0).value_or(INT64_MAX)),
        timeout_ms_(arguments.number("--timeout-ms", 0, INT32_MAX)),
        printer_(arguments) {}

  // Closing sends the last acknowledgements, and releases the records that were not written.
  Error run(client::ShareConsumer& consumer) {
    Error error = print_records(consumer);
    Error close_error = consumer.close();
    if (error.code() == ErrorCode::kGroupIdNotFound) return {error.code(), error.message() + " Choose another name."};
    if (error || !close_error) return error;
    return {close_error.code(), "the last records were printed but not accepted: " + close_error.message()};
  }

 private:
  Error print_records(client::ShareConsumer& consumer) {
    UnwrittenRecords unwritten(consumer);
    Error poll_error;
    auto last_record = std::chrono::steady_clock::now();
    while (remaining_ > 0 && !interrupted() && !output_closed()) {
      auto records = consumer.poll(kWaitSlice, static_cast<size_t>(remaining_));
      if (!records) {
        poll_error = records.error();
        break;
      }
      if (!records->empty()) {
        if (Error error = print_and_accept(unwritten, *records)) return error;
        last_record = std::chrono::steady_clock::now();
      } else if (timeout_ms_ &&
                 std::chrono::steady_clock::now() - last_record >= std::chrono::milliseconds(*timeout_ms_)) {
        break;
      }
    }
    Error error = print_locked_records(consumer, unwritten);
    return poll_error ? poll_error : error;
  }

  // Records that are buffered or on their way would lose a delivery attempt if the consumer closed now.
  Error print_locked_records(client::ShareConsumer& consumer, UnwrittenRecords& unwritten) {
    while (remaining_ > 0 && !output_closed()) {
      auto records = consumer.drain(kInterruptGrace, static_cast<size_t>(remaining_));
      if (!records) return records.error();
      if (records->empty()) break;
      if (Error error = print_and_accept(unwritten, *records)) return error;
    }
    return {};
  }

  // A pipe takes up to PIPE_BUF bytes either whole or not at all. Each write therefore holds the whole records that fit
  // into that size, or one larger record, so that exactly the written records are accepted if the output stalls.
  Error print_and_accept(UnwrittenRecords& unwritten, const client::ShareRecords& records) {
    unwritten.hold(records);
    text_.clear();
    for (size_t i = 0; i <= records.size(); ++i) {
      const size_t earlier_bytes = text_.size();
      if (i < records.size()) {
        printer_.append(records[i], text_, records[i].delivery_count);
        if (text_.size() <= PIPE_BUF) continue;
      }
      if (Error error = print(std::string_view(text_).substr(0, earlier_bytes)); error || output_closed()) return error;
      if (Error error = unwritten.accept_up_to(i)) return error;
      text_.erase(0, earlier_bytes);
    }
    remaining_ -= static_cast<int64_t>(records.size());
    return {};
  }

  int64_t remaining_;
  std::optional<int64_t> timeout_ms_;
  RecordPrinter printer_;
  std::string text_;
};

}  // namespace

Error consume_in_share_group(Arguments& arguments) {
  const std::string topic = arguments.required_text("--topic");
  const std::string group = arguments.required_text("--share-group");
  reject_contradictions(arguments, group);
  ShareRun run(arguments);
  Clients clients(arguments);
  clients.set("group.id", group);
  clients.set("share.acknowledgement.mode", "explicit");
  // A record that is locked and then released has used up a delivery, so no more are locked than will be printed.
  if (arguments.has("--max-messages")) clients.set_default("share.acquire.mode", "record_limit");
  auto consumer = clients.share_consumer();
  if (!consumer) return consumer.error();
  if (Error error = check_topic_and_group(clients, topic, group)) return error;
  if (Error error = consumer->subscribe({topic})) return error;
  catch_interrupts();
  return run.run(*consumer);
}

}  // namespace pelton::cli
