#include "broker/core/config/config_key.h"

#include <algorithm>

#include "reactor/base/java_values.h"

namespace pelton::broker {
namespace {

bool is_number(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

bool is_host_and_port(std::string_view text) {
  auto parts = split_host_and_port(text);
  return parts && parts->port && !parts->host.empty() && has_host_characters(parts->host);
}

}  // namespace

std::string_view idle_documentation(KeyUse use) {
  switch (use) {
    case KeyUse::kActs: return {};
    case KeyUse::kCluster: return "Ignored: a single node has no quorum and does not replicate.";
    case KeyUse::kController: return "Ignored: only an Apache Kafka controller uses this setting.";
    case KeyUse::kQuorum: return "Ignored: Pelton is not a voter, and uses fixed settings to follow a quorum.";
    case KeyUse::kThreads: return "Ignored: Pelton uses one thread per shard instead of Kafka's thread pools.";
    case KeyUse::kReplication: return "Ignored: replication uses its own rate windows.";
    case KeyUse::kSecurity: return "Ignored: Kerberos tickets are obtained when a login needs them.";
    case KeyUse::kRemote: return "Ignored: tiered storage is built in, and has its own cache and scheduling.";
    case KeyUse::kWarmupTasks: return "Ignored: the assignor of streams groups creates no warm-up tasks.";
    case KeyUse::kTransactionPolling:
      return "Ignored: the transaction coordinator reacts to events and exact timers instead of polling.";
    case KeyUse::kTwoPhaseCommit: return "Ignored: two-phase commit is not supported.";
    case KeyUse::kMetrics: return "Ignored: Kafka's Java metrics are not supported.";
    case KeyUse::kQuotas: return "Ignored: a Java quota callback cannot be loaded.";
    case KeyUse::kPlugins: return "Ignored: Java classes cannot be loaded.";
    case KeyUse::kPurgatory: return "Ignored: a completed request leaves its wait lists at once.";
    case KeyUse::kOwnClients: return "Ignored: connections to other nodes use fixed timeouts and logins.";
    case KeyUse::kPreallocation: return "Ignored: preallocating segments would stall a shard on the disk.";
    case KeyUse::kCleanerBuffers:
      return "Ignored: compaction sizes its own buffers, and log.cleaner.dedupe.buffer.size limits its key map.";
    case KeyUse::kGroupWrites:
      return "Ignored: group records are batched in each event loop iteration, with no timer or cached buffer.";
    case KeyUse::kRequestQueue:
      return "Ignored: there is no request queue, and queued.max.request.bytes limits the requests in flight.";
  }
  return {};
}

std::string_view idle_reason(KeyUse use) {
  constexpr std::string_view kPrefix = "Ignored: ";
  std::string_view text = idle_documentation(use);
  if (!text.starts_with(kPrefix)) return {};
  text.remove_prefix(kPrefix.size());
  text.remove_suffix(1);
  return text;
}

namespace key_words {

bool check_gzip_level(const ConfigValue& value) {
  return value.number == -1 || (value.number >= 1 && value.number <= 9);
}

bool check_throttled(const ConfigValue& value) {
  auto count = [&](std::string_view element) { return std::ranges::count(value.list, element); };
  if (count("*") == 1 && count("") + 1 == std::ssize(value.list)) return true;
  return std::ranges::all_of(value.list, [](std::string_view element) {
    size_t colon = element.find(':');
    if (element.empty()) return true;
    return colon != std::string_view::npos && is_number(element.substr(0, colon)) &&
           is_number(element.substr(colon + 1));
  });
}

bool check_voters(const ConfigValue& value) {
  return std::ranges::all_of(value.list, [](std::string_view element) {
    size_t at = element.find('@');
    int64_t id = parse_java_long(element.substr(0, at)).value_or(-1);
    return at != std::string_view::npos && id >= 0 && id <= INT32_MAX && is_host_and_port(element.substr(at + 1));
  });
}

bool check_servers(const ConfigValue& value) {
  return std::ranges::all_of(value.list, is_host_and_port);
}

bool check_offset_reset(const ConfigValue& value) {
  constexpr std::string_view kByDuration = "by_duration:";
  std::string_view text = value.text;
  if (text == "earliest" || text == "latest") return true;
  return text.starts_with(kByDuration) && parse_java_duration_ms(text.substr(kByDuration.size())).has_value();
}

}  // namespace key_words
}  // namespace pelton::broker
