#include "client/config/librdkafka_properties.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/trim.h"

namespace pelton::client::detail {
namespace {

enum class Conversion {
  kNone,
  kKibibytes,
  kZeroIsDefault,
  // librdkafka has both names as separate time limits, so the shorter one applies. Less than 1 means no limit.
  kShorterTime,
  kInFlight,
};

struct PropertyAlias {
  std::string_view name;
  std::string_view canonical;
  Conversion conversion = Conversion::kNone;
};

constexpr PropertyAlias kPropertyAliases[] = {
    {"metadata.broker.list", "bootstrap.servers"},
    {"receive.message.max.bytes", "pelton.max.response.bytes"},
    {"socket.receive.buffer.bytes", "receive.buffer.bytes", Conversion::kZeroIsDefault},
    {"socket.send.buffer.bytes", "send.buffer.bytes", Conversion::kZeroIsDefault},
    {"socket.timeout.ms", "request.timeout.ms", Conversion::kShorterTime},
    {"topic.metadata.refresh.interval.ms", "metadata.max.age.ms", Conversion::kShorterTime},
    {"ssl.ca.location", "ssl.truststore.location"},
    {"ssl.ca.pem", "ssl.truststore.certificates"},
    {"ssl.certificate.pem", "ssl.keystore.certificate.chain"},
    {"ssl.key.pem", "ssl.keystore.key"},
    {"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id"},
    {"sasl.oauthbearer.client.secret", "sasl.oauthbearer.client.credentials.client.secret"},
    {"compression.codec", "compression.type"},
    {"max.in.flight", "max.in.flight.requests.per.connection", Conversion::kInFlight},
    {"message.max.bytes", "max.request.size"},
    {"message.send.max.retries", "retries"},
    {"message.timeout.ms", "delivery.timeout.ms"},
    {"queue.buffering.max.kbytes", "buffer.memory", Conversion::kKibibytes},
    {"queue.buffering.max.ms", "linger.ms"},
    {"request.required.acks", "acks"},
    {"fetch.message.max.bytes", "max.partition.fetch.bytes"},
    {"fetch.wait.max.ms", "fetch.max.wait.ms"},
    {"queued.max.messages.kbytes", "pelton.prefetch.bytes", Conversion::kKibibytes},
};

struct ValueAlias {
  std::string_view name;
  std::string_view value;
  std::string_view canonical;
};

constexpr ValueAlias kValueAliases[] = {
    {"auto.offset.reset", "smallest", "earliest"}, {"auto.offset.reset", "beginning", "earliest"},
    {"auto.offset.reset", "largest", "latest"},    {"auto.offset.reset", "end", "latest"},
    {"auto.offset.reset", "error", "none"},        {"compression.type", "inherit", "none"},
    {"delivery.timeout.ms", "0", "2147483647"},
};

// In librdkafka, an empty string unsets a property. The readers of these strings would reject one or take it literally.
// An empty number, flag or choice, such as security.protocol, is an error both there and here.
constexpr const char* kUnsetWhenEmpty[] = {
    "group.id",
    "group.instance.id",
    "group.protocol.type",
    "group.remote.assignor",
    "partition.assignment.strategy",
    "sasl.kerberos.principal",
    "sasl.kerberos.service.name",
    "sasl.mechanism",
    "sasl.password",
    "sasl.username",
    "share.acknowledgement.mode",
    "transactional.id",
};

struct ChangedDefault {
  std::string_view name;
  std::string_view value;          // This is librdkafka's default.
  std::string_view consequence{};  // It is empty if the same records are written and read.
};

constexpr ChangedDefault kChangedProducerDefaults[] = {
    {"partitioner", "consistent_random", "keys go to other partitions"},
    {"message.timeout.ms", "300000"},
    {"queue.buffering.max.kbytes", "1048576"},
    {"batch.size", "1000000"},
    {"enable.idempotence", "false"},
    {"connections.max.idle.ms", "0"},
};
constexpr ChangedDefault kChangedConsumerDefaults[] = {
    {"isolation.level", "read_committed", "records of aborted transactions are returned"},
    {"allow.auto.create.topics", "false", "missing topics are created"},
    {"group.protocol", "classic"},
    {"check.crcs", "false"},
    {"connections.max.idle.ms", "0"},
};

// The library always behaves as with `value`. Ignoring another value would change results or weaken security.
struct FixedProperty {
  std::string_view name;
  std::string_view value;
  std::string_view reason;
};

constexpr std::string_view kUseOpenSslConfig = "use OpenSSL's configuration file";
constexpr FixedProperty kFixedProperties[] = {
    {"delivery.report.only.error", "false", "a delivery callback also reports success"},
    {"enable.gapless.guarantee", "false", "use a transaction"},
    {"enable.sasl.oauthbearer.unsecure.jwt", "false", "use a token endpoint, a token file or token_callback"},
    {"enable.ssl.certificate.verification", "true", "the certificate is always verified; set ssl.ca.location"},
    {"group.protocol.type", "consumer", "the protocol type is always consumer"},
    {"offset.store.method", "broker", "offsets are committed to the broker"},
    {"plugin.library.paths", "", "plug-ins cannot be loaded"},
    {"queuing.strategy", "fifo", "records are sent in order"},
    {"sasl.oauthbearer.grant.type", "client_credentials", "use token_callback for other grants"},
    {"sasl.oauthbearer.metadata.authentication.type", "none", "use token_callback"},
    {"ssl.crl.location", "", "certificate revocation lists cannot be checked"},
    {"ssl.curves.list", "", kUseOpenSslConfig},
    {"ssl.engine.location", "", kUseOpenSslConfig},
    {"ssl.providers", "", kUseOpenSslConfig},
    {"ssl.sigalgs.list", "", kUseOpenSslConfig},
    {"test.mock.num.brokers", "0", "there is no mock cluster"},
    {"topic.enable.auto.commit", "true", "use enable.auto.commit"},
    {"topic.blacklist", "", "topics cannot be hidden"},
    {"auto.commit.enable", "true", "use enable.auto.commit"},
};

// These tune mechanisms that this library does not have, or that it does not let the user change.
constexpr std::string_view kTuningProperties[] = {
    "api.version.fallback.ms",
    "api.version.request",
    "api.version.request.timeout.ms",
    "batch.num.messages",
    "broker.address.family",
    "broker.address.ttl",
    "broker.version.fallback",
    "builtin.features",
    "client.software.name",
    "client.software.version",
    "consume.callback.max.messages",
    "coordinator.query.interval.ms",
    "debug",
    "default_topic_conf",
    "enable.random.seed",
    "enable.sparse.connections",
    "enable_sasl_queue",
    "enabled_events",
    "fetch.error.backoff.ms",
    "fetch.queue.backoff.ms",
    "internal.termination.signal",
    "log.connection.close",
    "log.queue",
    "log.thread.name",
    "log_cb",
    "log_level",
    "message.copy.max.bytes",
    "metadata.request.timeout.ms",
    "offset.store.path",
    "offset.store.sync.interval.ms",
    "open_cb",
    "produce.offset.report",
    "queue.buffering.backpressure.threshold",
    "queue.buffering.max.messages",
    "queued.min.messages",
    "reconnect.backoff.jitter.ms",
    "sasl.oauthbearer.config",
    "socket.blocking.max.ms",
    "socket.keepalive.enable",
    "socket.max.fails",
    "socket.nagle.disable",
    "socket_cb",
    "ssl.ca.certificate.stores",
    "ssl.engine.id",
    "statistics.interval.ms",
    "sticky.partitioning.linger.ms",
    "test.mock.broker.rtt",
    "topic.auto.commit.interval.ms",
    "topic.metadata.propagation.max.ms",
    "topic.metadata.refresh.fast.cnt",
    "topic.metadata.refresh.fast.interval.ms",
    "topic.metadata.refresh.sparse",
};

// Only some kinds of client read these. As in librdkafka, the others warn, so that one configuration serves them all.
constexpr std::string_view kRoleProperties[] = {
    "acks",
    "allow.auto.create.topics",
    "auto.commit.interval.ms",
    "auto.offset.reset",
    "batch.size",
    "check.crcs",
    "compression.level",
    "compression.type",
    "delivery.timeout.ms",
    "enable.auto.commit",
    "enable.auto.offset.store",
    "enable.idempotence",
    "enable.partition.eof",
    "fetch.max.bytes",
    "fetch.min.bytes",
    "group.id",
    "group.instance.id",
    "group.protocol",
    "group.remote.assignor",
    "heartbeat.interval.ms",
    "isolation.level",
    "linger.ms",
    "max.in.flight.requests.per.connection",
    "max.partition.fetch.bytes",
    "max.poll.interval.ms",
    "max.poll.records",
    "partition.assignment.strategy",
    "partitioner",
    "retries",
    "session.timeout.ms",
    "share.acknowledgement.mode",
    "transaction.timeout.ms",
    "transactional.id",
};

constexpr std::string_view kTopicProperties[] = {
    "acks",
    "auto.commit.enable",
    "auto.offset.reset",
    "compression.codec",
    "compression.level",
    "compression.type",
    "consume.callback.max.messages",
    "delivery.timeout.ms",
    "message.timeout.ms",
    "offset.store.method",
    "offset.store.path",
    "offset.store.sync.interval.ms",
    "partitioner",
    "produce.offset.report",
    "queuing.strategy",
    "request.required.acks",
    "request.timeout.ms",
};

bool is_same_word(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, [](unsigned char x, unsigned char y) { return std::tolower(x) == std::tolower(y); });
}

std::string_view entry_value(const Properties::Map& entries, std::string_view name) {
  auto found = entries.find(name);
  return found == entries.end() ? "" : trim(found->second);
}

std::string_view canonical_value(std::string_view name, std::string_view value) {
  for (const ValueAlias& alias : kValueAliases) {
    if (alias.name == name && is_same_word(alias.value, value)) return alias.canonical;
  }
  return name == "acks" && is_same_word(value, "all") ? "-1" : value;
}

bool is_same_setting(std::string_view name, std::string_view a, std::string_view b) {
  return canonical_value(canonical_name(name), a) == canonical_value(canonical_name(name), b);
}

// Such a value does not contradict the value under the property's other name.
bool defers_to_other_name(std::string_view name, std::string_view value) {
  return value.empty() || (name == "compression.codec" && is_same_word(value, "inherit"));
}

void fail_conflict(PropertyReader& reader, std::string_view first, std::string_view second) {
  reader.fail(fmt::format("{} and {} are one setting with different values; remove one", first, second));
}

bool is_only_librdkafkas(std::string_view name) {
  return canonical_name(name) != name || std::ranges::count(kTuningProperties, name) > 0 ||
         std::ranges::count(kFixedProperties, name, &FixedProperty::name) > 0;
}

// librdkafka also accepts the properties of a topic with this prefix.
std::string_view without_topic_prefix(std::string_view name) {
  constexpr std::string_view kPrefix = "topic.";
  if (!name.starts_with(kPrefix)) return name;
  std::string_view rest = name.substr(kPrefix.size());
  return std::ranges::count(kTopicProperties, rest) > 0 ? rest : name;
}

void remove_topic_prefixes(PropertyReader& reader) {
  for (std::string_view name : kTopicProperties) {
    std::string prefixed = fmt::format("topic.{}", name);
    if (!reader.is_set(prefixed)) continue;
    std::string value(reader.peek(prefixed));
    if (reader.is_set(name) && defers_to_other_name(name, value)) value = reader.peek(name);
    if (reader.is_set(name) && !is_same_setting(name, reader.peek(name), value)) fail_conflict(reader, prefixed, name);
    reader.rename(prefixed, name, std::move(value));
  }
}

// Returns nothing if the value is missing or invalid. The property's own reader reports an invalid value.
template <class Number = int64_t>
std::optional<Number> peek_number(const PropertyReader& reader, std::string_view name) {
  std::string_view text = reader.peek(name);
  Number number = 0;
  auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error == std::errc() && end == text.end() && number >= 0 && number <= Number{INT32_MAX}) return number;
  return std::nullopt;
}

std::string converted_value(PropertyReader& reader, const PropertyAlias& alias) {
  std::string value = reader.text(alias.name);
  switch (alias.conversion) {
    case Conversion::kNone:
      return alias.name == "ssl.ca.location" && value == "probe" ? "" : value;
    case Conversion::kKibibytes:
      return std::to_string(reader.number(alias.name, 1, 1) * 1024);
    case Conversion::kZeroIsDefault:
      return value == "0" ? "-1" : value;
    case Conversion::kShorterTime: {
      int64_t limit = reader.number(alias.name, 1, -1);
      return std::to_string(limit < 1 ? INT32_MAX : limit);
    }
    case Conversion::kInFlight:
      // Idempotence is on by default here, unlike in librdkafka, and allows only 5 requests.
      return !reader.is_set("enable.idempotence") && peek_number(reader, alias.name) > 5 ? "5" : value;
  }
  std::unreachable();
}

// The value 0 keeps Java's meaning, unless resolve_librdkafka_meanings() has replaced it.
void check_ambiguous_zero(const PropertyReader& reader, std::string_view name, std::string_view for_never) {
  if (peek_number(reader, name) != 0) return;
  reader.warn(fmt::format(R"({}=0 means "at once" here and in Java, but "never" in librdkafka; for "never", set {})",
                          name, for_never));
}

bool is_sign_of_librdkafka(const Properties::Map::value_type& entry) {
  const std::string& name = entry.first;
  const std::string_view value = trim(entry.second);
  // Many other programs have these two keys.
  if (name == "debug") return !is_same_word(value, "true") && !is_same_word(value, "false");
  if (name == "log_level") return value.size() == 1;
  if (name == "auto.offset.reset") return canonical_value(name, value) != value;
  if (name == "max.in.flight.requests.per.connection") return value == "1000000";
  return is_only_librdkafkas(name) || name == "sasl.mechanisms" || name == "sasl.oauthbearer.method" ||
         name == "sasl.kerberos.keytab" || name == "compression.level";
}

bool relies_on_default(const PropertyReader& reader, std::string_view name) {
  if (reader.is_set(canonical_name(name))) return false;
  if (name == "partitioner") return !is_same_word(reader.peek("partitioner.ignore.keys"), "true");
  if (name == "enable.idempotence") return !reader.is_set("transactional.id");
  return name != "group.protocol" || reader.is_set("group.id");
}

void check_fixed_property(PropertyReader& reader, const FixedProperty& fixed) {
  reader.tolerate(fixed.name);
  if (!reader.is_set(fixed.name)) return;
  bool is_on = fixed.value == "true";
  bool matches = is_on || fixed.value == "false" ? reader.flag(fixed.name, is_on) == is_on
                                                 : is_same_word(reader.text(fixed.name), fixed.value);
  if (!matches) reader.refuse(fixed.name, fixed.reason);
}

void translate_compression_level(PropertyReader& reader) {
  int64_t level = reader.number("compression.level", -1, -1, 12);
  if (level < 0) return;
  auto set = [&](std::string_view name, int64_t value) {
    if (!reader.is_set(name)) reader.set(name, std::to_string(value));
  };
  set("compression.gzip.level", std::clamp<int64_t>(level, 1, 9));
  set("compression.lz4.level", std::max<int64_t>(level, 1));
  set("compression.zstd.level", level);
}

// librdkafka allows fractions in linger.ms, and shortens its default and a request's timeout to fit into the
// delivery timeout.
void translate_producer_times(PropertyReader& reader) {
  if (auto linger = peek_number<double>(reader, "linger.ms")) {
    reader.set("linger.ms", std::to_string(static_cast<int64_t>(std::ceil(*linger))));
  }
  const int64_t timeout = peek_number(reader, "delivery.timeout.ms").value_or(0);
  if (timeout > 0 && timeout <= 5 && !reader.is_set("linger.ms")) reader.set("linger.ms", "0");
  int64_t room = timeout - peek_number(reader, "linger.ms").value_or(5);
  if (room > 0 && room < peek_number(reader, "request.timeout.ms").value_or(30'000)) {
    reader.set("request.timeout.ms", std::to_string(room));
  }
}

}  // namespace

std::string_view canonical_name(std::string_view name) {
  name = without_topic_prefix(name);
  const auto* alias = std::ranges::find(kPropertyAliases, name, &PropertyAlias::name);
  return alias == std::end(kPropertyAliases) ? name : alias->canonical;
}

bool is_librdkafka_property(std::string_view name) {
  return is_only_librdkafkas(name) || std::ranges::count(kRoleProperties, name) > 0;
}

bool is_written_for_librdkafka(const Properties::Map& entries) {
  for (const char* name :
       {"sasl.jaas.config", "key.serializer", "value.serializer", "key.deserializer", "value.deserializer"}) {
    if (!entry_value(entries, name).empty()) return false;
  }
  return std::ranges::any_of(entries, is_sign_of_librdkafka);
}

Properties resolve_librdkafka_meanings(Properties::Map entries) {
  const bool is_librdkafkas = is_written_for_librdkafka(entries);
  for (const char* name : kUnsetWhenEmpty) {
    if (auto found = entries.find(name); found != entries.end() && found->second.empty()) entries.erase(found);
  }
  // The weaker signs, such as sasl.mechanisms, do not suffice here: working programs combine them with Java's zero.
  auto has_own_name = [](const auto& entry) { return is_only_librdkafkas(entry.first); };
  if (is_librdkafkas && std::ranges::any_of(entries, has_own_name)) {
    if (entry_value(entries, "connections.max.idle.ms") == "0") entries["connections.max.idle.ms"] = "-1";
    // librdkafka then commits only before a rebalance and when the consumer closes.
    if (entry_value(entries, "auto.commit.interval.ms") == "0") entries["auto.commit.interval.ms"] = "2147483647";
  }
  if (is_librdkafkas) {
    entries.emplace(kOriginProperty, kLibrdkafkaOrigin);
    if (!entries.contains("group.id")) entries.erase("enable.auto.commit");
  }
  Properties properties;
  for (auto& [name, value] : entries) properties.set(name, std::move(value));
  return properties;
}

void rename_librdkafka_properties(PropertyReader& reader) {
  remove_topic_prefixes(reader);
  for (const PropertyAlias& alias : kPropertyAliases) {
    reader.tolerate(alias.name);
    if (!reader.is_set(alias.name)) continue;
    std::string value = converted_value(reader, alias);
    std::optional<int64_t> other = peek_number(reader, alias.canonical);
    if (other && alias.conversion == Conversion::kShorterTime) {
      value = std::to_string(std::min<int64_t>(*other, std::stoll(value)));
    } else if (std::string_view set = reader.peek(alias.canonical);
               !set.empty() && defers_to_other_name(alias.name, reader.peek(alias.name))) {
      value = set;
    } else if (!set.empty() && !is_same_setting(alias.name, set, value) &&
               (alias.conversion != Conversion::kInFlight || set != reader.peek(alias.name))) {
      fail_conflict(reader, alias.name, alias.canonical);
    }
    reader.rename(alias.name, alias.canonical, std::move(value));
  }
}

void translate_librdkafka_properties(PropertyReader& reader, bool is_producer) {
  check_ambiguous_zero(reader, "connections.max.idle.ms", "it to -1");
  if (!is_producer && peek_number(reader, "auto.commit.interval.ms") == 0 && reader.flag("enable.auto.commit", true)) {
    check_ambiguous_zero(reader, "auto.commit.interval.ms", "enable.auto.commit=false");
  }
  rename_librdkafka_properties(reader);
  for (const ValueAlias& alias : kValueAliases) {
    if (is_same_word(reader.peek(alias.name), alias.value)) reader.set(alias.name, std::string(alias.canonical));
  }
  for (const FixedProperty& fixed : kFixedProperties) check_fixed_property(reader, fixed);
  for (std::string_view name : kTuningProperties) reader.tolerate(name);
  if (reader.peek(kOriginProperty) == kLibrdkafkaOrigin) reader.ignore({kOriginProperty});
  // Both socket options are always on, so only a request to turn one off deserves the warning.
  for (std::string_view name : {"socket.keepalive.enable", "socket.nagle.disable"}) {
    if (reader.peek(name) == "true") reader.ignore({name});
  }
  for (std::string_view name : kRoleProperties) reader.tolerate(name);
  if (!is_producer) return;
  translate_compression_level(reader);
  translate_producer_times(reader);
}

void warn_of_librdkafka_defaults(const PropertyReader& reader, bool is_producer) {
  if (!is_written_for_librdkafka(reader.entries())) return;
  std::span<const ChangedDefault> defaults = kChangedConsumerDefaults;
  if (is_producer) defaults = kChangedProducerDefaults;
  std::vector<std::string> needed;
  std::vector<std::string> others;
  for (const ChangedDefault& changed : defaults) {
    if (!relies_on_default(reader, changed.name)) continue;
    if (changed.consequence.empty()) {
      others.push_back(fmt::format("{}={}", changed.name, changed.value));
    } else {
      needed.push_back(fmt::format("Add {}={} or {}.", changed.name, changed.value, changed.consequence));
    }
  }
  if (needed.empty()) return;
  if (!others.empty()) needed.push_back(fmt::format("For its other defaults, you can add {}", fmt::join(others, " ")));
  reader.warn(fmt::format("This client has Java's defaults, but the properties were written for librdkafka. {}",
                          fmt::join(needed, " ")));
}

int64_t read_largest_record_bytes(PropertyReader& reader) {
  reader.ignore({"max.request.size"});
  return peek_number(reader, "max.request.size").value_or(0);
}

}  // namespace pelton::client::detail
