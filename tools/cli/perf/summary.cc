#include "tools/cli/perf/summary.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <sys/utsname.h>

#include <algorithm>
#include <ctime>
#include <set>
#include <utility>

#include "tools/cli/rules/perf_rounds.h"

namespace pelton::cli::perf {
namespace {

struct Metric {
  std::string_view field;
  std::string_view title;
  int decimals;
  double (*read)(const Round&);
};

constexpr Metric kThroughputMetrics[] = {
    {"produce_mib_per_second", "Produce MiB/s", 1, [](const Round& r) { return r.produce.mib_per_second; }},
    {"produce_records_per_second", "Produce records/s", 0, [](const Round& r) { return r.produce.records_per_second; }},
    {"consume_mib_per_second", "Consume MiB/s", 1, [](const Round& r) { return r.consume.mib_per_second; }},
    {"consume_records_per_second", "Consume records/s", 0, [](const Round& r) { return r.consume.records_per_second; }},
};
constexpr Metric kLatencyMetrics[] = {
    {"latency_p50_ms", "Latency p50 ms", 3, [](const Round& r) { return r.end_to_end.percentile_ms(500); }},
    {"latency_p99_ms", "Latency p99 ms", 3, [](const Round& r) { return r.end_to_end.percentile_ms(990); }},
    {"latency_p999_ms", "Latency p99.9 ms", 3, [](const Round& r) { return r.end_to_end.percentile_ms(999); }},
};

Figure figure_of(const Metric& metric, const std::vector<Side>& sides) {
  Figure figure{metric.field, metric.title};
  std::vector<double> first_values;
  for (const Side& side : sides) {
    std::vector<double> values(side.rounds.size());
    std::ranges::transform(side.rounds, values.begin(), metric.read);
    if (figure.sides.empty()) first_values = values;
    const PairedRatios paired = paired_ratios(first_values, values);
    std::ranges::sort(values);
    Spread spread{(values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2, values.front(), values.back()};
    spread.text =
        fmt::format("{1:.{0}f} ({2:.{0}f}-{3:.{0}f})", metric.decimals, spread.median, spread.min, spread.max);
    if (!figure.sides.empty()) {
      spread.ratio = spread.median / figure.sides[0].median;
      spread.paired = paired;
      const std::string range =
          fmt::format("{:.2f}-{:.2f}{}", paired.min, paired.max, paired.differ ? "" : ", uncertain");
      spread.text += fmt::format(" {:.2f}x ({})", spread.ratio, values.size() > 1 ? range : "1 round");
    }
    figure.sides.push_back(std::move(spread));
  }
  return figure;
}

void add_tls(Summary& summary, const std::vector<Side>& sides) {
  if (std::ranges::all_of(sides, [](const Side& side) { return side.tls_version.empty(); })) return;
  std::vector<std::string> versions = {"TLS version"};
  std::vector<std::string> ciphers = {"TLS cipher"};
  for (const Side& side : sides) {
    versions.push_back(side.tls_version);
    ciphers.push_back(side.tls_cipher);
  }
  summary.settings.push_back(std::move(versions));
  summary.settings.push_back(std::move(ciphers));
  summary.notes.emplace_back(
      "The kernel encrypts for a Pelton broker if its metric pelton_tls_handshakes_total has transmit=\"kernel\".");
}

bool has_uncertain_ratio(const Figure& figure) {
  return std::any_of(figure.sides.begin() + 1, figure.sides.end(), [](const Spread& it) { return !it.paired.differ; });
}

void add_noise(Summary& summary, size_t sides, int64_t rounds) {
  if (sides > 1 && rounds == 1) {
    summary.notes.push_back(
        fmt::format("A single round cannot show that the sides differ; use --rounds {}.", default_rounds(sides)));
    return;
  }
  if (std::ranges::any_of(summary.figures, has_uncertain_ratio)) {
    summary.notes.emplace_back(
        "An uncertain ratio shows no difference beyond the noise. To narrow its range, raise --duration and stop other "
        "work on the machines.");
  }
  if (const double chance = false_difference_chance(sides, rounds); chance >= kMaxFalseDifferenceChance) {
    summary.notes.push_back(
        fmt::format("With so few rounds, up to {:.3g}% of the rows show an unmarked ratio by chance; use --rounds {}.",
                    100 * chance, default_rounds(sides)));
  } else if (rounds < 3) {
    summary.notes.emplace_back("With fewer than 3 rounds, the ranges understate the noise.");
  }
}

void add_settings(Summary& summary, const std::vector<Side>& sides) {
  summary.settings = {{"Side"}, {"Address"}, {"security.protocol"}};
  std::set<std::string> names;
  for (const Side& side : sides) {
    summary.settings[0].push_back(side.label);
    summary.settings[1].push_back(side.address);
    summary.settings[2].push_back(side.protocol);
    for (const auto& setting : side.rounds[0].settings) names.insert(setting.first);
  }
  add_tls(summary, sides);
  for (const std::string& name : names) {
    auto& row = summary.settings.emplace_back(1, name);
    for (const Side& side : sides) {
      const auto& settings = side.rounds[0].settings;
      row.push_back(settings.contains(name) ? settings.at(name) : "default");
    }
    if (!std::equal(row.begin() + 2, row.end(), row.begin() + 1)) {
      summary.notes.push_back(fmt::format("The sides differ in {}, so they may not do the same work.", name));
    }
  }
}

void add_limits(Summary& summary, const Load& load, const Side& side) {
  auto note = [&](std::string_view finding, std::string_view advice, const auto& applies) {
    if (const auto count = std::ranges::count_if(side.rounds, applies)) {
      summary.notes.push_back(
          fmt::format("{}: {} in {} of {} rounds; {}.", side.label, finding, count, side.rounds.size(), advice));
    }
  };
  note("the client limited producing", "add --producers or cores",
       [](const Round& r) { return r.produce.client_limited; });
  note("the client limited consuming", "add --consumers or cores",
       [](const Round& r) { return r.consume.client_limited; });
  note("the client added latency", "run it on idle cores", [](const Round& r) { return r.latency.client_limited; });
  note("a full topic ended producing early", "raise --max-size", [](const Round& r) { return r.produce.size_limited; });
  note("the latency phase fell behind", "lower --rate",
       [&](const Round& r) { return r.latency.seconds > 1.1 * to_seconds(load.duration); });
}

}  // namespace

Origin Origin::now() {
  utsname names{};
  (void)::uname(&names);
  return {fmt::format("{:%FT%TZ}", fmt::gmtime(std::time(nullptr))), names.nodename};
}

Summary summarize(const Origin& origin, const Load& load, const std::vector<Side>& sides) {
  Summary summary;
  summary.origin = origin;
  const size_t rounds = sides[0].rounds.size();
  summary.load = fmt::format(
      "Producers: {}, consumers: {}, partitions: {}, keys: {}, values: {} bytes with {}% repeated.\n"
      "Rounds: {}, with {:g} s of warm-up and {:g} s per phase. Latency is end to end at {} records/s.\n"
      "Each figure is the median of the rounds, with their range.{}",
      load.producers, load.consumers, load.topic.partitions, load.keys, load.record_size, load.compressible, rounds,
      to_seconds(load.warmup), to_seconds(load.duration), load.rate,
      sides.size() > 1 ? "\nA ratio is uncertain if its range over the rounds includes 1." : "");
  add_settings(summary, sides);
  if (!load.latency_only) {
    for (const Metric& metric : kThroughputMetrics) summary.figures.push_back(figure_of(metric, sides));
  }
  for (const Metric& metric : kLatencyMetrics) summary.figures.push_back(figure_of(metric, sides));
  for (const Side& side : sides) add_limits(summary, load, side);
  if (load.throughput > 0)
    summary.notes.push_back(fmt::format("The producers were set to at most {} records/s.", load.throughput));
  add_noise(summary, sides.size(), static_cast<int64_t>(rounds));
  return summary;
}

}  // namespace pelton::cli::perf
