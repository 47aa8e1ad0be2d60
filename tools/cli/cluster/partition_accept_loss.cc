// The command partition accept-loss, which gives up the missing and damaged records that replicas wait for.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/cli/base/confirm.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/cluster/partition_selection.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/rules/loss_plan.h"

namespace pelton::cli {
namespace {

using LossRanges = std::map<client::TopicPartition, client::OffsetRange>;

struct Loss {
  const PartitionState* partition = nullptr;
  IntegrityByBroker reports;

  [[nodiscard]] client::CopyIntegrity report_of(int32_t broker) const {
    return reports.contains(broker) ? reports.at(broker) : client::CopyIntegrity();
  }
  [[nodiscard]] BrokerIds replicas(Holding holding) const {
    return replicas_holding(partition->replicas, reports, holding);
  }
  // Returns the running replicas whose logs keep the partition offline. Such a log reports no range to give up.
  [[nodiscard]] BrokerIds unusable() const {
    const bool is_stuck = partition->leader < 0 && replicas(Holding::kLacksRecords).empty();
    return is_stuck ? replicas(Holding::kUnusable) : BrokerIds();
  }
};
using Losses = std::map<client::TopicPartition, Loss>;

Expected<Losses> find_losses(client::Admin& admin, ClusterState& cluster, const PartitionSelection& selection) {
  Losses losses;
  const auto is_selected = [&](const PartitionState& partition) { return selection.contains(partition.id); };
  const auto take = [&](const PartitionState& partition, int32_t broker, const client::CopyIntegrity& copy) {
    Loss& loss = losses[partition.id];
    loss.partition = &partition;
    loss.reports[broker] = copy;
    // A single node reports no state.
    if (copy.state == client::CopyState::kUnknown && has_id(partition.offline, broker))
      loss.reports[broker].state = client::CopyState::kOffline;
  };
  if (Error error = read_failed_logs(admin, cluster)) return error;
  if (Error error = query_copies(admin, cluster, is_selected, take)) return error;
  std::erase_if(losses, [](const auto& entry) {
    const Loss& loss = entry.second;
    return loss.replicas(Holding::kLacksRecords).empty() && loss.replicas(Holding::kCannotAccept).empty() &&
           loss.unusable().empty();
  });
  return losses;
}

std::string losses_table(const Losses& losses) {
  TableRows rows = {{"PARTITION", "BROKER", "COPY", "FIRST-OFFSET", "LAST-OFFSET", "LOST-OFFSETS"}};
  for (const auto& [id, loss] : losses) {
    for (const int32_t broker : loss.partition->replicas) {
      const client::CopyIntegrity copy = loss.report_of(broker);
      const auto if_known = [&](int64_t number) { return copy.lack_offsets > 0 ? std::to_string(number) : ""; };
      rows.push_back({partition_label(id), std::to_string(broker), holding_name(holding_of(loss.reports, broker)),
                      if_known(copy.lack.begin), if_known(copy.lack.end - 1), if_known(copy.lack_offsets)});
    }
  }
  return table(std::move(rows));
}

std::string losses_json(const Losses& losses) {
  std::vector<std::string> objects;
  for (const auto& [id, loss] : losses) {
    for (const int32_t broker : loss.partition->replicas) {
      const client::CopyIntegrity copy = loss.report_of(broker);
      objects.push_back(partition_object(id)
                            .integer("broker", broker)
                            .bytes("state", holding_name(holding_of(loss.reports, broker)))
                            .integer("first_offset", copy.lack.begin)
                            .integer("last_offset", copy.lack_offsets > 0 ? copy.lack.end - 1 : -1)
                            .integer("lost_offsets", copy.lack_offsets)
                            .text());
    }
  }
  return json_array(objects);
}

// Makes one attempt for each range, and removes those that have ended or failed.
Error attempt_acceptance(client::Admin& admin, int32_t broker, LossRanges& ranges, client::PartitionErrors& errors) {
  const auto copies = admin.accept_loss(broker, ranges);
  if (!copies) return copies.error();
  for (const auto& [id, copy] : *copies) {
    if (copy.error.code() == ErrorCode::kClusterAuthorizationFailed) return copy.error;
    const Acceptance acceptance = acceptance_of(copy, ranges.at(id));
    if (copy.error && !copy.error.retriable()) {
      errors[id] = Error(copy.error.code(), fmt::format("broker {} has refused: {}", broker, copy.error.message()));
    } else if (acceptance == Acceptance::kOtherRange) {
      errors[id] = Error(ErrorCode::kInvalidArgument,
                         fmt::format("broker {} now lacks other offsets than were shown; repeat the command", broker));
    } else if (acceptance == Acceptance::kPending) {
      continue;
    }
    ranges.erase(id);
  }
  return {};
}

// Each replica gives up only the range that the plan has shown for it. The wait ends when the last one has reported.
Error accept_losses(client::Admin& admin, const Losses& losses, client::PartitionErrors& errors) {
  std::map<int32_t, LossRanges> pending;
  for (const auto& [id, loss] : losses) {
    for (const int32_t broker : loss.replicas(Holding::kLacksRecords))
      pending[broker][id] = loss.reports.at(broker).lack;
  }
  auto deadline = std::chrono::steady_clock::now() + kMaxOutage;
  while (!pending.empty() && std::chrono::steady_clock::now() < deadline) {
    for (auto& [broker, ranges] : pending) {
      const size_t before = ranges.size();
      const Error error = attempt_acceptance(admin, broker, ranges, errors);
      if (error && !error.retriable()) return explain_denial(error, "Alter on the cluster");
      if (ranges.size() < before) deadline = std::chrono::steady_clock::now() + kMaxOutage;
    }
    std::erase_if(pending, [](const auto& entry) { return entry.second.empty(); });
    if (!pending.empty()) std::this_thread::sleep_for(kWaitSlice);
  }
  for (const auto& [broker, ranges] : pending) {
    for (const auto& [id, range] : ranges) {
      errors[id] =
          Error(ErrorCode::kTimedOut,
                fmt::format("broker {} has not confirmed the loss, and its log has the cause. If its disk lacks room "
                            "for 2 more segments, which the rewrite needs, enlarge the disk or free space with "
                            "'pelton-cli topic delete-records' or 'topic delete'. Then repeat the command",
                            broker));
    }
  }
  return {};
}

// It asks nothing if no replica can accept a loss.
Error confirm_losses(const Arguments& arguments, const Losses& losses) {
  size_t count = 0;
  std::set<int32_t> holders;
  for (const auto& [id, loss] : losses) {
    if (loss.replicas(Holding::kLacksRecords).empty()) continue;
    ++count;
    for (const int32_t broker : possible_holders(loss.partition->replicas, loss.reports)) holders.insert(broker);
    const BrokerIds intact = replicas_holding(loss.partition->isr, loss.reports, Holding::kIntact);
    if (intact.empty()) continue;
    report(fmt::format(
        "warning: broker {} reports an intact copy of {}. Unless it has accepted the loss already, nothing needs to be "
        "lost: wait for the repair, or see 'pelton-cli cluster status' and 'pelton-cli partition hand-over {}'",
        intact.front(), partition_label(id), partition_argument(id)));
  }
  if (count == 0) return {};
  std::string plan = fmt::format("This gives up the missing and damaged records of {} for good. Consumers skip them.",
                                 count_text(count, "partition"));
  plan += " Each broker keeps its damaged bytes in *.cut files.";
  plan +=
      " While a loss is at the end of a log, kafka-go, KafkaJS, Sarama and kafka-python 2.0 fail there or read old "
      "records again, so write a record to the partition before they continue.";
  if (!holders.empty()) plan += fmt::format(" These brokers may still have them: {}.", fmt::join(holders, ","));
  return confirm(arguments, plan, losses_table(losses));
}

Error run_partition_accept_loss(Arguments& arguments) {
  arguments.required_text("--topic");
  const PartitionSelection selection(arguments);
  auto admin = cluster_admin(Clients(arguments));
  if (!admin) return admin.error();
  auto cluster = read_cluster(*admin, kNoReplicas);
  if (!cluster) return cluster.error();
  if (Error error = selection.check_exists(*cluster)) return error;
  print_to_stderr(down_brokers_text(*cluster));
  const auto losses = find_losses(*admin, *cluster, selection);
  if (!losses) return losses.error();
  PartitionList partitions;
  client::PartitionErrors errors;
  for (const auto& [id, loss] : *losses) {
    partitions.push_back(loss.partition);
    if (const BrokerIds unusable = loss.unusable(); !unusable.empty()) {
      errors[id] = Error(ErrorCode::kInvalidArgument,
                         fmt::format("the partition is offline, because broker {} cannot use its log. That broker has "
                                     "logged the reason; if it is damage, stop the broker and run 'pelton-cli log "
                                     "repair'. See also 'pelton-cli cluster status'",
                                     unusable.front()));
    }
    const BrokerIds unable = loss.replicas(Holding::kCannotAccept);
    if (unable.empty()) continue;
    errors[id] = Error(ErrorCode::kUnsupportedVersion,
                       fmt::format("broker {} cannot accept the loss while it runs, which needs a cluster; "
                                   "stop it and run 'pelton-cli log repair'",
                                   unable.front()));
  }
  if (Error error = confirm_losses(arguments, *losses)) return error;
  if (Error error = accept_losses(*admin, *losses, errors)) return error;
  const std::string accepted = count_text(losses->size() - errors.size(), "partition");
  const std::string text =
      losses->empty() ? "No running replica reports missing or damaged records. Apache Kafka cannot report them.\n"
                      : fmt::format("Accepted the loss in {}.\n{}", accepted, errors_table(errors));
  JsonObject json = outcomes_json("accepted", partitions, errors);
  json.raw("replicas", losses_json(*losses));
  if (Error error = print(arguments.has("--json") ? json.line() : text)) return error;
  if (errors.empty()) return {};
  return {ErrorCode::kInvalidArgument,
          fmt::format("the loss was not accepted in {}, such as {}: {}", count_text(errors.size(), "partition"),
                      partition_label(errors.begin()->first), errors.begin()->second.message())};
}

}  // namespace

Command partition_accept_loss_command() {
  return {
      .name = "partition accept-loss",
      .summary = "Give up the missing or damaged records of partitions, so that their readers continue.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC[:N,N...]", "A topic whose loss to accept.", true},
              {"--partition", "N", "Accept only the loss of this partition."},
              kYesOption,
              kJsonReportOption,
          },
      .notes =
          "The plan shows the offsets, and the brokers that may still have them. Start those brokers if you can.\n"
          "The command works while coordinators cannot load. Damaged bytes stay in a *.cut file.",
      .run = run_partition_accept_loss,
  };
}

}  // namespace pelton::cli
