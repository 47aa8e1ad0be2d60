// The transaction commands: list, describe, producers, find-hanging and abort.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <string>
#include <vector>

#include "tools/cli/admin/admin_commands.h"
#include "tools/cli/admin/transaction_hanging.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/base/times.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/operations/topic_selection.h"

namespace pelton::cli {
namespace {

constexpr std::string_view kHangingPermissions = "Read on the topics and Describe on __transaction_state";

ResultTable::Cell time_cell(int64_t milliseconds) {
  ResultTable::Cell cell(milliseconds);
  if (milliseconds >= 0) cell.text = format_time(milliseconds);
  return cell;
}

ResultTable producer_table(const ActiveProducers& producers) {
  ResultTable rows{"topic",         "partition",      "producer_id", "producer_epoch",
                   "last_sequence", "last_timestamp", "start_offset"};
  for (const client::ActiveProducer& each : producers) {
    rows.add({each.partition.topic, each.partition.partition, each.producer_id, each.producer_epoch, each.last_sequence,
              time_cell(each.last_timestamp_ms), each.transaction_start_offset});
  }
  return rows;
}

ResultTable transaction_table(const client::TransactionDescription& transaction) {
  std::vector<std::string> names;
  std::vector<std::string> objects;
  for (const auto& [topic, partition] : transaction.partitions) {
    names.push_back(fmt::format("{}:{}", topic, partition));
    objects.push_back(JsonObject().bytes("topic", topic).integer("partition", partition).text());
  }
  ResultTable::Cell partitions(fmt::format("{}", fmt::join(names, ",")), json_array(objects));
  ResultTable rows{"transactional_id", "state",      "coordinator", "producer_id",
                   "producer_epoch",   "timeout_ms", "start_time",  "partitions"};
  rows.add({transaction.id, transaction.state, transaction.coordinator, transaction.producer_id,
            transaction.producer_epoch, transaction.timeout_ms, time_cell(transaction.start_time_ms), partitions});
  return rows;
}

Expected<client::TransactionDescription> find_transaction(client::Admin& admin, const std::string& id) {
  auto transaction = admin.describe_transaction(id);
  if (transaction.error().code() != ErrorCode::kTransactionalIdNotFound) return transaction;
  return Error(ErrorCode::kTransactionalIdNotFound, fmt::format("transactional id '{}' does not exist", id));
}

Error run_transaction_list(Arguments& arguments) {
  client::TransactionFilter filter{.states = arguments.texts("--state")};
  if (auto id = arguments.number("--producer-id", 0)) filter.producer_ids.push_back(*id);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto listings = admin->list_transactions(filter);
  if (!listings) return listings.error();
  ResultTable rows{"transactional_id", "state", "coordinator", "producer_id"};
  for (const auto& each : *listings) rows.add({each.id, each.state, each.coordinator, each.producer_id});
  return rows.print(arguments);
}

Error run_transaction_describe(Arguments& arguments) {
  std::string id = arguments.required_text("--transactional-id");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto transaction = find_transaction(*admin, id);
  if (!transaction) return explain_denial(transaction.error(), "Describe on the transactional id");
  return transaction_table(*transaction).print(arguments);
}

Error show_producers(Arguments& arguments) {
  arguments.required_text("--topic");
  std::vector<SelectedTopic> topics = read_selected_topics(arguments);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto partitions = selected_partitions(*admin, topics);
  if (!partitions) return partitions.error();
  auto producers = admin->describe_producers(*partitions);
  return producers ? producer_table(*producers).print(arguments) : producers.error();
}

// Counts the other partitions in `offline`.
Expected<std::vector<client::TopicPartition>> partitions_with_leaders(client::Admin& admin, size_t& offline) {
  auto topics = admin.list_topics();
  if (!topics) return topics.error();
  std::vector<client::TopicPartition> partitions;
  for (const client::TopicDescription& topic : *topics) {
    for (const client::PartitionInfo& info : topic.partitions) {
      if (info.leader < 0) {
        ++offline;
      } else {
        partitions.push_back({topic.name, info.partition});
      }
    }
  }
  return partitions;
}

Error show_hanging(Arguments& arguments) {
  std::vector<SelectedTopic> topics = read_selected_topics(arguments);
  std::chrono::minutes idle(arguments.number("--max-transaction-timeout", 0, 1'000'000).value_or(15));
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  size_t offline = 0;
  auto partitions = topics.empty() ? partitions_with_leaders(*admin, offline) : selected_partitions(*admin, topics);
  if (!partitions) return partitions.error();
  auto open = open_transactions(*admin, *partitions);
  if (!open) return open.error();
  int64_t latest = (std::chrono::system_clock::now() - idle).time_since_epoch() / std::chrono::milliseconds(1);
  if (idle.count() > 0) std::erase_if(*open, [&](const auto& producer) { return producer.last_timestamp_ms > latest; });
  auto hanging = hanging_among(*admin, *open);
  if (!hanging) return hanging.error();
  if (Error error = producer_table(*hanging).print(arguments)) return error;
  if (offline > 0) {
    return {ErrorCode::kLeaderNotAvailable,
            fmt::format("partitions that have no leader and were not checked: {}", offline)};
  }
  if (hanging->empty()) return {};
  return check_failed(
      "to end a hanging transaction, run 'pelton-cli transaction abort --topic TOPIC:N --start-offset OFFSET'");
}

Error abort_through_coordinator(Arguments& arguments) {
  std::string id = arguments.text("--transactional-id");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto shown = find_transaction(*admin, id);
  if (!shown) return shown.error();
  if (shown->state != "Ongoing") {
    return {ErrorCode::kInvalidTxnState,
            fmt::format("'{}' has no transaction to abort; its state is {}", id, shown->state)};
  }
  if (Error error = confirm(arguments, "This aborts the transaction and fences its producer.",
                            transaction_table(*shown).text())) {
    return error;
  }
  auto current = find_transaction(*admin, id);
  if (!current) return current.error();
  if (current->state != shown->state || current->start_time_ms != shown->start_time_ms) {
    return {ErrorCode::kInvalidTxnState, "the transaction has ended in the meantime; nothing was changed"};
  }
  if (Error error = admin->fence_producer(id)) return error;
  return print_outcome(arguments, JsonObject().bytes("transactional_id", id).integer("producer_id", shown->producer_id),
                       fmt::format("Fenced the producer of {}, which has no open transaction now.", id));
}

// The result has exactly one element.
Expected<ActiveProducers> hanging_at(client::Admin& admin, const client::TopicPartition& partition, int64_t offset) {
  auto open = open_transactions(admin, {partition});
  if (!open) return open;
  std::erase_if(*open, [&](const auto& producer) { return producer.transaction_start_offset != offset; });
  if (open->size() != 1)
    return Error(ErrorCode::kInvalidTxnState, fmt::format("no open transaction starts at offset {}", offset));
  auto hanging = hanging_among(admin, *open);
  if (!hanging || hanging->size() == 1) return hanging;
  return Error(ErrorCode::kInvalidTxnState,
               fmt::format("the transaction does not hang; abort it by the transactional id that "
                           "'pelton-cli transaction list --producer-id {}' shows",
                           open->front().producer_id));
}

Error abort_in_partition(Arguments& arguments) {
  std::vector<SelectedTopic> topics = read_selected_topics(arguments);
  if (topics.empty() || topics[0].partitions.size() != 1)
    arguments.fail("a transactional id or --topic TOPIC:N is required");
  int64_t offset = arguments.required_number("--start-offset", 0);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto partitions = selected_partitions(*admin, topics);
  if (!partitions) return partitions.error();
  auto hanging = hanging_at(*admin, partitions->front(), offset);
  if (!hanging) return hanging.error();
  if (!arguments.has("--force")) {
    if (Error error = check_not_hidden(*admin, hanging->front().producer_id)) return error;
  }
  ResultTable plan = producer_table(*hanging);
  if (Error error = confirm(arguments, "This aborts the hanging transaction in one partition.", plan.text()))
    return error;
  // The confirmation may have taken long.
  hanging = hanging_at(*admin, partitions->front(), offset);
  if (!hanging) return hanging.error();
  if (Error error = admin->abort_hanging_transaction(hanging->front())) return error;
  return plan.print_done(arguments, "Aborted the transaction.");
}

Error run_transaction_abort(Arguments& arguments) {
  arguments.exclusive({"--transactional-id", "--topic"});
  arguments.exclusive({"--transactional-id", "--start-offset"});
  arguments.exclusive({"--transactional-id", "--force"});
  if (arguments.has("--transactional-id")) {
    return explain_denial(abort_through_coordinator(arguments), "Write on the transactional id");
  }
  return explain_denial(abort_in_partition(arguments), fmt::format("Alter on the cluster, {}", kHangingPermissions));
}

}  // namespace

Command transaction_list_command() {
  return {
      .name = "transaction list",
      .summary = "List the transactional ids.",
      .options =
          {
              {"--state", "STATE", "List only this state, such as Ongoing or PrepareCommit.", true},
              {"--producer-id", "ID", "List only the transactional id of this producer."},
              kJsonLinesOption,
          },
      .run = run_transaction_list,
  };
}

Command transaction_describe_command() {
  return {
      .name = "transaction describe",
      .summary = "Show the state and the partitions of a transaction.",
      .positional = "--transactional-id",
      .options = {{"--transactional-id", "ID", "The transactional id to describe."}, kJsonLinesOption},
      .run = run_transaction_describe,
  };
}

Command transaction_producers_command() {
  return {
      .name = "transaction producers",
      .summary = "Show the producers of a topic, and where their open transactions start.",
      .positional = "--topic",
      .options = {{"--topic", "TOPIC[:N,N...]", "Show all partitions of this topic, or the listed ones."},
                  kJsonLinesOption},
      .run = [](Arguments& arguments) { return explain_denial(show_producers(arguments), "Read on the topic"); },
  };
}

Command transaction_find_hanging_command() {
  return {
      .name = "transaction find-hanging",
      .summary = "Find open transactions that no coordinator is going to end.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC[:N,N...]", "Search only this topic, or its listed partitions.", true},
              {"--max-transaction-timeout", "N", "Skip producers with a record from the last N minutes (default: 15)."},
              kJsonLinesOption,
          },
      .notes =
          "The exit code is 4 if a transaction hangs. The user needs Describe on all transactional ids, because a\n"
          "transaction with a hidden id seems to hang.",
      .run = [](Arguments& arguments) { return explain_denial(show_hanging(arguments), kHangingPermissions); },
  };
}

Command transaction_abort_command() {
  return {
      .name = "transaction abort",
      .summary = "Abort an open or a hanging transaction.",
      .positional = "--transactional-id",
      .options =
          {
              {"--transactional-id", "ID", "Abort the open transaction of this id, and fence its producer."},
              {"--topic", "TOPIC:N", "Abort a hanging transaction in this partition instead."},
              {"--start-offset", "OFFSET", "The first offset of the hanging transaction."},
              {"--force", "", "Abort it even if ACLs may hide its transactional id."},
              kYesOption,
              kJsonLinesOption,
          },
      .notes =
          "With --force, the user needs Describe on all transactional ids, or a live transaction could be aborted in "
          "part.",
      .run = run_transaction_abort,
  };
}

}  // namespace pelton::cli
