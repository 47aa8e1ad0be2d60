#include "tools/cli/perf/perf_report.h"

#include <fmt/format.h>

#include <ctime>
#include <utility>

#include "tools/cli/base/terminal.h"

namespace pelton::cli {
namespace {

constexpr double kNsPerMs = 1e6;
// Apache Kafka's tools use this unit too, but call it MB.
constexpr double kBytesPerMib = 1024 * 1024;
constexpr std::pair<std::string_view, uint64_t> kPercentiles[] = {
    {"p50", 500}, {"p95", 950}, {"p99", 990}, {"p999", 999}};

double process_cpu_seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }
double in_seconds(PerfClock::duration duration) { return std::chrono::duration<double>(duration).count(); }
double per_second(int64_t count, double seconds) { return seconds > 0 ? static_cast<double>(count) / seconds : 0; }

}  // namespace

void Latencies::add(const Latencies& other) {
  for (size_t i = 0; i < buckets_.size(); ++i) buckets_[i] += other.buckets_[i];
  count_ += other.count_;
  sum_ns_ += other.sum_ns_;
  max_ns_ = std::max(max_ns_, other.max_ns_);
}

double Latencies::percentile_ms(uint64_t per_mille) const {
  uint64_t rank = (count_ * per_mille + 999) / 1000;
  size_t bucket = 0;
  for (uint64_t seen = buckets_[0]; seen < rank; seen += buckets_[bucket]) ++bucket;
  size_t shift = std::max<size_t>(bucket >> kPrecisionBits, 1) - 1;
  uint64_t highest_ns = ((bucket - (shift << kPrecisionBits) + 1) << shift) - 1;
  return static_cast<double>(std::min(highest_ns, max_ns_)) / kNsPerMs;
}

double Latencies::average_ms() const { return empty() ? 0 : sum_ns_ / static_cast<double>(count_) / kNsPerMs; }

std::string Latencies::text() const {
  std::string text = fmt::format("avg {:.3f}", average_ms());
  for (auto [name, per_mille] : kPercentiles) text += fmt::format(", {} {:.3f}", name, percentile_ms(per_mille));
  return text + fmt::format(", max {:.3f}", percentile_ms(1000));
}

std::string Latencies::json() const {
  JsonObject json;
  json.integer("count", static_cast<int64_t>(count_)).real("avg", average_ms());
  for (auto [name, per_mille] : kPercentiles) json.real(name, percentile_ms(per_mille));
  return json.real("max", percentile_ms(1000)).text();
}

PerfReport::PerfReport(Arguments& arguments, std::string_view verb)
    : verb_(verb),
      interval_(std::chrono::milliseconds(arguments.number("--reporting-interval", 1, INT32_MAX).value_or(5000))),
      json_(arguments.has("--json")),
      print_metrics_(arguments.has("--print-metrics")) {}

void PerfReport::start() {
  PerfClock::calibrate();
  start_cpu_seconds_ = process_cpu_seconds();
  start_ = window_start_ = last_record_ = PerfClock::now();
}

void PerfReport::print_progress() {
  std::string line = summary(window_, in_seconds(last_record_ - window_start_));
  if (!window_.latencies.empty()) line += fmt::format("; latency (ms): {}", window_.latencies.text());
  print_to_stderr(line + '\n');
  close_window();
}

void PerfReport::close_window() {
  total_.records += window_.records;
  total_.bytes += window_.bytes;
  total_.latencies.add(window_.latencies);
  window_ = {};
  window_start_ = last_record_;
}

std::string PerfReport::summary(const Totals& totals, double seconds) const {
  return fmt::format("{} records {} in {:.3f} s, {:.0f} records/s, {:.2f} MiB/s", totals.records, verb_, seconds,
                     per_second(totals.records, seconds), per_second(totals.bytes, seconds) / kBytesPerMib);
}

Error PerfReport::print_result(const client::Metrics& metrics, JsonObject json, std::string_view text) {
  double cpu_seconds = process_cpu_seconds() - start_cpu_seconds_;
  close_window();
  double seconds = in_seconds(last_record_ - start_);
  double cpu_ns_per_record = cpu_seconds * 1e9 / static_cast<double>(total_.records);

  std::string lines = summary(total_, seconds) + '\n';
  json.integer("records", total_.records)
      .integer("bytes", total_.bytes)
      .real("seconds", seconds)
      .real("records_per_second", per_second(total_.records, seconds))
      .real("mib_per_second", per_second(total_.bytes, seconds) / kBytesPerMib)
      .real("cpu_seconds", cpu_seconds)
      .real("cpu_ns_per_record", cpu_ns_per_record);
  if (!total_.latencies.empty()) {
    lines += fmt::format("Latency (ms): {}\n", total_.latencies.text());
    json.raw("latency_ms", total_.latencies.json());
  }
  lines += text;
  if (total_.records > 0) {
    lines += fmt::format("Client CPU: {:.3f} s, {:.0f} ns per record\n", cpu_seconds, cpu_ns_per_record);
  }
  if (print_metrics_) {
    JsonObject values;
    TableRows rows = {{"METRIC", "VALUE"}};
    for (const auto& [name, value] : metrics) {
      values.real(name, value);
      rows.push_back({name, fmt::format("{:.3f}", value)});
    }
    lines += '\n' + table(rows);
    json.raw("metrics", values.text());
  }
  return print(json_ ? json.line() : lines);
}

}  // namespace pelton::cli
