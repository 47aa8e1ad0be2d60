#include "tools/cli/perf/summary.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

namespace pelton::cli::perf {
namespace {

struct Metric {
  std::string_view field;
  std::string_view title;
  int decimals;
  double (*read)(const Round&);
};

constexpr Metric kMetrics[] = {
    {"produce_mib_per_second", "Produce MiB/s", 1, [](const Round& r) { return r.produce.mib_per_second; }},
    {"produce_records_per_second", "Produce records/s", 0, [](const Round& r) { return r.produce.records_per_second; }},
    {"consume_mib_per_second", "Consume MiB/s", 1, [](const Round& r) { return r.consume.mib_per_second; }},
    {"consume_records_per_second", "Consume records/s", 0, [](const Round& r) { return r.consume.records_per_second; }},
    {"latency_p50_ms", "Latency p50 ms", 3, [](const Round& r) { return r.end_to_end.percentile_ms(500); }},
    {"latency_p99_ms", "Latency p99 ms", 3, [](const Round& r) { return r.end_to_end.percentile_ms(990); }},
    {"latency_p999_ms", "Latency p99.9 ms", 3, [](const Round& r) { return r.end_to_end.percentile_ms(999); }},
};

Figure figure_of(const Metric& metric, const std::vector<Side>& sides) {
  Figure figure{metric.field, metric.title};
  for (const Side& side : sides) {
    std::vector<double> values(side.rounds.size());
    std::ranges::transform(side.rounds, values.begin(), metric.read);
    std::ranges::sort(values);
    Spread spread{(values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2, values.front(), values.back()};
    spread.text =
        fmt::format("{1:.{0}f} ({2:.{0}f}-{3:.{0}f})", metric.decimals, spread.median, spread.min, spread.max);
    if (!figure.sides.empty()) {
      const Spread& first = figure.sides[0];
      spread.ratio = spread.median / first.median;
      spread.equal = spread.min <= first.max && first.min <= spread.max;
      spread.text += spread.equal ? " equal" : fmt::format(" {:.2f}x", spread.ratio);
    }
    figure.sides.push_back(std::move(spread));
  }
  return figure;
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

Summary summarize(const Load& load, const std::vector<Side>& sides) {
  Summary summary;
  const size_t rounds = sides[0].rounds.size();
  summary.load = fmt::format(
      "Producers: {}, consumers: {}, partitions: {}, keys: {}, values: {} bytes with {}% repeated.\n"
      "Rounds: {}, with {:g} s of warm-up and {:g} s per phase. Latency is end to end at {} records/s.\n"
      "Each figure is the median of the rounds, with their range.{}",
      load.producers, load.consumers, load.topic.partitions, load.keys, load.record_size, load.compressible, rounds,
      to_seconds(load.warmup), to_seconds(load.duration), load.rate,
      sides.size() > 1 ? " A range that overlaps the first side's is equal." : "");
  add_settings(summary, sides);
  for (const Metric& metric : kMetrics) summary.figures.push_back(figure_of(metric, sides));
  for (const Side& side : sides) add_limits(summary, load, side);
  if (load.throughput > 0)
    summary.notes.push_back(fmt::format("The producers were set to at most {} records/s.", load.throughput));
  if (rounds < 3) summary.notes.emplace_back("With fewer than 3 rounds, the ranges understate the noise.");
  return summary;
}

}  // namespace pelton::cli::perf
