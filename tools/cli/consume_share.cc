#include "tools/cli/consume_share.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "reactor/base/printable.h"
#include "tools/cli/clients.h"
#include "tools/cli/record_printer.h"
#include "tools/cli/terminal.h"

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
    auto last_record = std::chrono::steady_clock::now();
    while (remaining_ > 0 && !interrupted() && !output_closed()) {
      auto records = consumer.poll(kWaitSlice, static_cast<size_t>(remaining_));
      if (!records) return records.error();
      if (!records->empty()) {
        if (Error error = print_and_accept(consumer, *records)) return error;
        last_record = std::chrono::steady_clock::now();
      } else if (timeout_ms_ &&
                 std::chrono::steady_clock::now() - last_record >= std::chrono::milliseconds(*timeout_ms_)) {
        break;
      }
    }
    return {};
  }

  Error print_and_accept(client::ShareConsumer& consumer, const client::ShareRecords& records) {
    text_.clear();
    for (const client::ShareRecord& record : records) printer_.append(record, text_, record.delivery_count);
    if (Error error = print(text_); error || output_closed()) return error;
    for (const client::ShareRecord& record : records) {
      if (Error error = consumer.acknowledge(record)) return error;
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
