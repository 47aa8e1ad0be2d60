#include "broker/monitoring/metrics/metric_text.h"

#include <algorithm>

#include <fmt/format.h>

#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

// Control characters and invalid UTF-8 would make the page unreadable. Each such byte is written as U+FFFD and two hex
// digits. A real U+FFFD is escaped in the same way, so two different values never produce the same series.
constexpr std::string_view kEscape = "\xef\xbf\xbd";

void append_escaped(std::string& out, std::string_view value) {
  while (!value.empty()) {
    size_t length = value.starts_with(kEscape) ? 0 : printable_length(value);
    if (value[0] == '\n') {
      out += "\\n";
    } else if (length == 0) {
      out += fmt::format("{}{:02x}", kEscape, static_cast<uint8_t>(value[0]));
    } else {
      if (value[0] == '\\' || value[0] == '"') out += '\\';
      out += value.substr(0, length);
    }
    value.remove_prefix(std::max<size_t>(length, 1));
  }
}

}  // namespace

void MetricText::header(std::string_view family, std::string_view help, std::string_view type) {
  family_ = family;
  text_ += fmt::format("# HELP {} {}\n# TYPE {} {}\n", family, help, family, type);
}

void MetricText::label(Label label, bool& first) {
  text_ += first ? '{' : ',';
  first = false;
  text_ += label.name;
  text_ += "=\"";
  append_escaped(text_, label.value);
  text_ += '"';
}

void MetricText::line(std::string_view suffix, Labels labels, std::string_view bound,
                      std::string_view value) {
  text_ += family_;
  text_ += suffix;
  bool first = true;
  for (const Label& each : labels) label(each, first);
  if (!bound.empty()) label({"le", bound}, first);
  if (!first) text_ += '}';
  text_ += ' ';
  text_ += value;
  text_ += '\n';
}

void MetricText::sample(Labels labels, uint64_t value) {
  line({}, labels, {}, fmt::format_int(value).c_str());
}
void MetricText::sample(Labels labels, int64_t value) {
  line({}, labels, {}, fmt::format_int(value).c_str());
}
void MetricText::sample(Labels labels, double value) { line({}, labels, {}, fmt::format("{}", value)); }

void MetricText::sample(Labels labels, const LatencyHistogram& value, Buckets buckets) {
  size_t step = buckets == Buckets::kAll ? 1 : LatencyHistogram::kPerPower;
  uint64_t so_far = 0;
  for (size_t i = 0; i < LatencyHistogram::kBounds; ++i) {
    so_far += value.count(i);
    if (i % step != 0) continue;
    line("_bucket", labels, fmt::format("{}", static_cast<double>(LatencyHistogram::bound_ns(i)) / 1e9),
         fmt::format_int(so_far).c_str());
  }
  so_far += value.count(LatencyHistogram::kBounds);
  line("_bucket", labels, "+Inf", fmt::format_int(so_far).c_str());
  line("_sum", labels, {}, fmt::format("{}", static_cast<double>(value.sum_ns()) / 1e9));
  line("_count", labels, {}, fmt::format_int(so_far).c_str());
}

}  // namespace pelton::broker
