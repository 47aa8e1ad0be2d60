#include "tools/cli/apply/export_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/cli/apply/declarations.h"
#include "tools/cli/apply/export_file.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/base/text_file.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

using client::ConfigResourceType;
using client::ConfigSource;
using DescribedSettings = Expected<std::vector<client::ConfigEntry>>;

// Returns why the file must not have a setting, or an empty text.
std::string_view omission_reason(const client::ConfigEntry& entry) {
  // A list that is "*" is an operator's lasting choice, which moves never change.
  const bool is_throttle = entry.name.ends_with(".replication.throttled.replicas") && entry.value != "*";
  if (is_throttle || entry.name.starts_with(kMoveMarkerPrefix)) return "it belongs to a move of replicas";
  if (!entry.value) return "the broker hides its value; set it with 'pelton-cli config set'";
  return {};
}

// Reads a cluster into a file. Whatever the user may not describe is omitted, and any other error ends the export.
class ClusterExport {
 public:
  ClusterExport(client::Admin& admin, ExportFile& file) : admin_(admin), file_(file) {}

  Error run() {
    if (Error error = read_partitions()) return error;
    if (Error error = add_topics()) return error;
    if (Error error = add_groups()) return error;
    if (Error error = add_broker_defaults()) return error;
    omit_broker_settings();
    if (Error error = add_acls()) return error;
    const auto quotas = admin_.list_quotas();
    if (quotas) file_.add_quotas(*quotas);
    file_.omit("any users' credentials, delegation tokens and client metrics subscriptions",
               "apply cannot declare them");
    return omit_if_denied(quotas.error(), "the quotas", "DescribeConfigs on the cluster");
  }

 private:
  // Returns the error unless it is a denial.
  Error omit_if_denied(const Error& error, std::string_view subject, std::string_view permission) {
    using enum ErrorCode;
    constexpr ErrorCode kCodes[] = {kTopicAuthorizationFailed, kGroupAuthorizationFailed, kClusterAuthorizationFailed};
    if (std::ranges::count(kCodes, error.code()) == 0) return error;
    file_.omit(subject, fmt::format("the user lacks {}", permission));
    return {};
  }

  Expected<ExportFile::Values> own_settings(const DescribedSettings& entries, ConfigSource own_source,
                                            std::string_view subject) {
    if (!entries) return entries.error();
    ExportFile::Values values;
    for (const client::ConfigEntry& entry : *entries) {
      if (entry.source != own_source) continue;
      if (const std::string_view reason = omission_reason(entry); !reason.empty()) {
        file_.omit(fmt::format("{} of {}", entry.name, subject), reason);
      } else {
        values[entry.name] = entry.value.value_or("");
      }
    }
    return values;
  }

  Error read_partitions() {
    auto cluster = read_for_planning(admin_);
    if (!cluster) return read_partitions_without_moves(cluster.error());
    cluster_ = std::move(*cluster);
    for (const auto& [id, broker] : cluster_.brokers) {
      const Error error = check_all_visible(admin_, cluster_, id);
      if (error) return omit_if_denied(error, "some topics", "Describe on them");
    }
    return {};
  }

  Error read_partitions_without_moves(const Error& cause) {
    if (Error error = omit_if_denied(cause, "any hidden topics and groups", "Describe on the cluster")) return error;
    report("warning: the user may not list moves, so a topic that is being moved gets too high a replication factor");
    auto topics = admin_.list_topics();
    if (topics) cli::add_topics(cluster_, std::move(*topics));
    return topics.error();
  }

  Error add_topics() {
    std::map<std::string, std::vector<size_t>> factors;
    for (const PartitionState& partition : cluster_.partitions) {
      factors[partition.id.topic].push_back(partition.target().size());
    }
    std::vector<std::string> names;
    for (const auto& [name, of_partitions] : factors) {
      if (is_created_by_brokers(name)) {
        file_.omit(fmt::format("topic '{}'", name), "it is internal");
      } else {
        names.push_back(name);
      }
    }
    return admin_.visit_configs(ConfigResourceType::kTopic, names, [&](const std::string& name, const auto& entries) {
      return add_topic(name, factors.at(name), entries);
    });
  }

  Error add_topic(const std::string& name, const std::vector<size_t>& factors, const DescribedSettings& entries) {
    const std::string subject = fmt::format("topic '{}'", name);
    const auto settings = own_settings(entries, ConfigSource::kTopic, subject);
    if (settings.error().code() == ErrorCode::kUnknownTopicOrPartition) {
      file_.omit(subject, "it was created or deleted during the export");
      return {};
    }
    // Without its settings, a copy of the topic could delete records that the original keeps.
    if (!settings) return omit_if_denied(settings.error(), subject, "DescribeConfigs on it");
    const auto [fewest, most] = std::ranges::minmax(factors);
    if (fewest != most) {
      report(fmt::format("warning: the partitions of {} have {} to {} replicas; the file declares {}", subject, fewest,
                         most, most));
    }
    file_.add_topic(name, factors.size(), most, *settings);
    return {};
  }

  Expected<std::vector<std::string>> group_names() {
    auto names = admin_.list_configured_groups();
    const ErrorCode code = names.error().code();
    if (code != ErrorCode::kUnsupportedVersion && code != ErrorCode::kClusterAuthorizationFailed) return names;
    file_.omit("the settings of any group that has neither members nor offsets",
               "listing it needs Apache Kafka 4.1 or Pelton, and DescribeConfigs on the cluster");
    const auto groups = admin_.list_groups();
    if (!groups) return groups.error();
    std::vector<std::string> ids;
    for (const client::GroupListing& group : *groups) ids.push_back(group.id);
    return ids;
  }

  Error add_groups() {
    auto names = group_names();
    if (!names) return names.error();
    std::erase(*names, "");  // Such a group can have offsets, but no settings.
    auto add = [&](const std::string& name, const DescribedSettings& entries) {
      const std::string subject = fmt::format("group '{}'", name);
      const auto settings = own_settings(entries, ConfigSource::kGroup, subject);
      if (settings) file_.add_group(name, *settings);
      return omit_if_denied(settings.error(), subject, "DescribeConfigs on it");
    };
    const Error error = admin_.visit_configs(ConfigResourceType::kGroup, *names, add);
    // Groups have settings from Apache Kafka 4.0 on.
    return error.code() == ErrorCode::kInvalidRequest ? Error() : error;
  }

  Error add_broker_defaults() {
    constexpr std::string_view kSubject = "the broker defaults";
    const auto entries = admin_.describe_configs({ConfigResourceType::kBroker, ""});
    const auto settings = own_settings(entries, ConfigSource::kBrokerDefaults, kSubject);
    if (settings) file_.add_broker_defaults(*settings);
    return omit_if_denied(settings.error(), kSubject, "DescribeConfigs on the cluster");
  }

  // The file has no place for the settings of one broker, so a failure only makes the report less exact.
  void omit_broker_settings() {
    constexpr std::string_view kReason = "apply declares only the defaults for all brokers";
    for (const auto& [id, broker] : cluster_.brokers) {
      DescribedSettings entries = Error(ErrorCode::kNetwork, broker.down_reason);
      if (broker.up()) entries = admin_.describe_configs({ConfigResourceType::kBroker, std::to_string(id)});
      if (!entries) {
        file_.omit(fmt::format("any settings of broker {}", id), kReason);
        continue;
      }
      for (const client::ConfigEntry& entry : *entries) {
        if (entry.source == ConfigSource::kBroker) file_.omit(fmt::format("{} of broker {}", entry.name, id), kReason);
      }
    }
  }

  Error add_acls() {
    const auto acls = admin_.list_acls();
    if (acls) file_.add_acls(*acls);
    if (acls.error().code() == ErrorCode::kSecurityDisabled) return {};
    return omit_if_denied(acls.error(), "the ACLs", "Describe on the cluster");
  }

  client::Admin& admin_;
  ExportFile& file_;
  ClusterState cluster_;
};

// The entries are valid one by one, but the limits of `apply` hold for the whole file.
void warn_of_limits(const std::string& text) {
  FileFindings findings;
  if (text.size() > kMaxTextFileBytes) {
    findings.errors.emplace(1, "it exceeds 8 MiB; split the file");
  } else {
    parse_declarations(text, findings);
  }
  if (!findings.errors.empty()) report("warning: apply will refuse this file: " + findings.errors.begin()->second);
}

Error run_export(Arguments& arguments) {
  auto admin = cluster_admin(Clients(arguments));
  if (!admin) return admin.error();
  ExportFile file;
  if (Error error = ClusterExport(*admin, file).run()) return error;
  for (const std::string& omission : file.omissions()) report(omission);
  const std::string text = arguments.has("--json") ? file.json() : file.text();
  warn_of_limits(text);
  return print(text);
}

}  // namespace

Command export_command() {
  return {
      .name = "export",
      .summary = "Print the topics, settings, ACLs and quotas as a file for apply.",
      .options = {{"--json", "", "Print the file as JSON, and not as YAML."}},
      .notes =
          "The file has no secrets. Standard error lists what it omits. A complete export needs Describe and\n"
          "DescribeConfigs on the cluster, the topics and the groups.\n\n"
          "Example:\n  pelton-cli export > cluster.yaml",
      .run = run_export,
  };
}

}  // namespace pelton::cli
