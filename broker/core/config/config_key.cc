#include "broker/core/config/config_key.h"

#include <algorithm>
#include <cctype>
#include <charconv>

namespace pelton::broker {
namespace {

bool is_number(std::string_view text, int64_t most) {
  int64_t number = -1;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() && number >= 0 && number <= most;
}

bool is_host_and_port(std::string_view text) {
  size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0) return false;
  bool host = std::ranges::all_of(text.substr(0, colon), [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view(".-_[]:%").find(static_cast<char>(c)) != std::string_view::npos;
  });
  return host && is_number(text.substr(colon + 1), 65'535);
}

// Takes a run of digits with the unit behind it off the front, when it is there.
bool take_unit(std::string_view& text, char unit, bool fraction) {
  size_t digits = text.find_first_not_of(fraction ? "0123456789." : "0123456789");
  if (digits == std::string_view::npos || digits == 0 || text[digits] != unit) return false;
  if (text.front() == '.' || std::ranges::count(text.substr(0, digits), '.') > 1) return false;
  text.remove_prefix(digits + 1);
  return true;
}

// PnDTnHnMn.nS with at least one part; nothing negative.
bool is_duration(std::string_view text) {
  if (!text.starts_with('P')) return false;
  text.remove_prefix(1);
  bool days = take_unit(text, 'D', false);
  if (text.empty()) return days;
  if (!text.starts_with('T')) return false;
  text.remove_prefix(1);
  bool hours = take_unit(text, 'H', false);
  bool minutes = take_unit(text, 'M', false);
  bool seconds = take_unit(text, 'S', true);
  return text.empty() && (hours || minutes || seconds);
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
  if (value.list.size() == 1 && value.list.front() == "*") return true;
  return std::ranges::all_of(value.list, [](std::string_view element) {
    size_t colon = element.find(':');
    if (element.empty()) return true;
    return colon != std::string_view::npos && is_number(element.substr(0, colon), INT64_MAX) &&
           is_number(element.substr(colon + 1), INT64_MAX);
  });
}

bool check_voters(const ConfigValue& value) {
  return std::ranges::all_of(value.list, [](std::string_view element) {
    size_t at = element.find('@');
    return at != std::string_view::npos && is_number(element.substr(0, at), INT32_MAX) &&
           is_host_and_port(element.substr(at + 1));
  });
}

bool check_servers(const ConfigValue& value) {
  return std::ranges::all_of(value.list, is_host_and_port);
}

bool check_offset_reset(const ConfigValue& value) {
  constexpr std::string_view kByDuration = "by_duration:";
  std::string_view text = value.text;
  if (text == "earliest" || text == "latest") return true;
  return text.starts_with(kByDuration) && is_duration(text.substr(kByDuration.size()));
}

}  // namespace key_words
}  // namespace pelton::broker
