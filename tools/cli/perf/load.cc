#include "tools/cli/perf/load.h"

#include <fmt/format.h>

#include <charconv>

#include "tools/cli/rules/perf_rounds.h"

namespace pelton::cli::perf {
namespace {

Duration read_seconds(Arguments& arguments, std::string_view name, std::string_view fallback, double min) {
  const std::string text = arguments.text(name, fallback);
  double value = -1;
  const char* end = std::from_chars(text.data(), text.data() + text.size(), value).ptr;
  if (*end == '\0' && value >= min && value <= 3600) return from_seconds(value);
  arguments.fail(fmt::format("{} must be a number of seconds from {} to 3600, not '{}'", name, min, text));
  return {};
}

}  // namespace

std::vector<Option> Load::options() {
  return {
      {"--rounds", "N", "Repeat the measurement this many times (default: 3, or 8 to compare 2 targets)."},
      {"--latency-only", "", "Skip the produce and consume phases, which load the cluster fully."},
      {"--warmup", "SECONDS", "The unmeasured start of each phase (default: 2)."},
      {"--duration", "SECONDS", "The measured part of each phase (default: 5)."},
      {"--producers", "N", "The number of producers, each with its own threads (default: 1)."},
      {"--consumers", "N", "The number of consumers that divide the partitions (default: 1)."},
      {"--record-size", "BYTES", "The size of each value, at least 8 (default: 1024)."},
      {"--keys", "N", "Cycle through this many keys (default: no keys)."},
      {"--compressible", "PERCENT", "Fill this share of the values with one letter (default: 0)."},
      {"--throughput", "RATE", "The records per second of the produce phase (default: -1, no limit)."},
      {"--rate", "RATE", "The records per second of the latency phase (default: 1000)."},
      {"--partitions", "N", "The partitions of each topic (default: 6)."},
      {"--replication-factor", "N", "The replicas of each partition (default: the broker's)."},
      {"--config", "NAME=VALUE", "Give the topics this setting.", true},
      {"--topic-prefix", "TEXT", "The start of the topics' names (default: pelton-perf-)."},
      {"--max-size", "MIB", "Write at most this much to a topic (default: 4096)."},
      {"--timeout", "MS", "Wait this long for a new topic or a missing record (default: 30000)."},
  };
}

Load::Load(Arguments& arguments, size_t sides)
    : rounds(arguments.number("--rounds", 1, 1000).value_or(default_rounds(sides))),
      latency_only(arguments.has("--latency-only")),
      warmup(read_seconds(arguments, "--warmup", "2", 0)),
      duration(read_seconds(arguments, "--duration", "5", 0.01)),
      producers(arguments.number("--producers", 1, 256).value_or(1)),
      consumers(arguments.number("--consumers", 1, 256).value_or(1)),
      record_size(arguments.number("--record-size", 8, 1 << 26).value_or(1024)),
      keys(arguments.number("--keys", 1, INT32_MAX).value_or(0)),
      compressible(arguments.number("--compressible", 0, 100).value_or(0)),
      throughput(arguments.text("--throughput") == "-1" ? 0
                                                        : arguments.number("--throughput", 1, INT32_MAX).value_or(0)),
      rate(arguments.number("--rate", 1, INT32_MAX).value_or(1000)),
      max_mib(arguments.number("--max-size", 1, INT32_MAX).value_or(4096)),
      timeout(arguments.number("--timeout", 1, INT32_MAX).value_or(30'000)),
      topic{arguments.text("--topic-prefix", "pelton-perf-"),
            static_cast<int32_t>(arguments.number("--partitions", 1, 10'000).value_or(6)),
            static_cast<int16_t>(arguments.number("--replication-factor", 1, INT16_MAX).value_or(-1)),
            arguments.pairs("--config")} {
  // The broker's defaults must not remove records during a run. The records of a killed run expire after 6 hours.
  topic.configs.insert({{"cleanup.policy", "delete"}, {"retention.bytes", "-1"}, {"retention.ms", "21600000"}});
  if (latency_only && arguments.has("--throughput")) {
    arguments.fail("--latency-only skips the phase that --throughput limits; use --rate");
  }
  if (consumers > topic.partitions) arguments.fail("--consumers must not exceed --partitions");
  for (int64_t per_second : {rate, throughput}) {
    if (per_second > 0 && to_seconds(duration) * static_cast<double>(per_second) < 1) {
      arguments.fail("--duration is too short for one record at this rate");
    }
  }
  if (to_seconds(warmup + duration) * static_cast<double>(rate) > static_cast<double>(max_records())) {
    arguments.fail("the latency phase would exceed --max-size; raise it, or lower --rate or --duration");
  }
}

int64_t Load::max_records() const {
  // This covers the key and the framing of a record that is alone in its batch.
  constexpr int64_t kOverheadBytes = 88;
  return (max_mib << 20) / (record_size + kOverheadBytes);
}

}  // namespace pelton::cli::perf
