#include "tools/cli/perf/render.h"

#include <fmt/format.h>

#include <algorithm>

#include "reactor/base/printable.h"

namespace pelton::cli::perf {
namespace {

constexpr std::string_view kPageStart = R"(<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>pelton-cli perf</title>
<style>
:root { color-scheme: light dark; font: 15px/1.5 system-ui, sans-serif }
body { max-width: 60rem; margin: 2rem auto; padding: 0 1rem }
table { width: 100%; border-collapse: collapse; table-layout: fixed }
th, td { padding: .4rem 1rem .4rem 0; text-align: left; border-bottom: 1px solid #8884; overflow-wrap: anywhere }
svg { display: block; width: 100%; height: 12px }
rect { fill: #5b9bd5 }
line { stroke: currentColor; stroke-width: 2 }
</style>
<h1>Throughput and latency</h1>
)";

std::string escape_html(std::string_view text) {
  std::string html;
  for (char c : printable(text)) {
    html += std::string_view("<>&\"'").contains(c) ? fmt::format("&#{};", static_cast<int>(c)) : std::string(1, c);
  }
  return html;
}

std::string origin_text(const Origin& origin) {
  return fmt::format("Date: {}, client host: {}.", origin.date, origin.host);
}

std::string html_row(const std::vector<std::string>& cells, std::string_view tag) {
  std::string html = "<tr>";
  for (const std::string& cell : cells) html += fmt::format("<{0}>{1}</{0}>", tag, escape_html(cell));
  return html + "</tr>\n";
}

std::string html_bars(const Figure& figure) {
  const double scale = 100 / std::ranges::max_element(figure.sides, {}, &Spread::max)->max;
  std::string html = fmt::format("<tr><td>{}</td>", figure.title);
  for (const Spread& spread : figure.sides) {
    html += fmt::format(R"(<td>{}<svg aria-hidden="true"><rect width="{:.1f}%" height="12"/>)"
                        R"(<line x1="{:.1f}%" x2="{:.1f}%" y1="6" y2="6"/></svg></td>)",
                        spread.text, spread.median * scale, spread.min * scale, spread.max * scale);
  }
  return html + "</tr>\n";
}

std::string phase_json(const PhaseResult& phase) {
  return JsonObject()
      .integer("records", phase.records)
      .real("seconds", phase.seconds)
      .real("client_cores", phase.client_cores)
      .boolean("client_limited", phase.client_limited)
      .boolean("size_limited", phase.size_limited)
      .text();
}

std::string round_json(const Load& load, const Round& round) {
  JsonObject json;
  if (!load.latency_only) json.raw("produce", phase_json(round.produce)).raw("consume", phase_json(round.consume));
  return json.raw("latency", phase_json(round.latency)).raw("latency_ms", round.end_to_end.json()).text();
}

std::string side_json(const Summary& summary, const Load& load, const Side& side, size_t index) {
  JsonObject settings;
  for (const auto& [name, value] : side.rounds[0].settings) settings.bytes(name, value);
  JsonObject json;
  json.bytes("label", side.label).bytes("address", side.address).bytes("protocol", side.protocol);
  if (!side.tls_version.empty()) json.bytes("tls_version", side.tls_version).bytes("tls_cipher", side.tls_cipher);
  for (const Figure& figure : summary.figures) {
    const Spread& spread = figure.sides[index];
    JsonObject range = JsonObject().real("median", spread.median).real("min", spread.min).real("max", spread.max);
    range.real("ratio", spread.ratio).boolean("equal", !spread.paired.differ);
    if (index > 0) range.real("ratio_min", spread.paired.min).real("ratio_max", spread.paired.max);
    json.raw(figure.field, range.text());
  }
  std::vector<std::string> rounds(side.rounds.size());
  std::ranges::transform(side.rounds, rounds.begin(), [&](const Round& round) { return round_json(load, round); });
  return json.raw("settings", settings.text()).raw("rounds", json_array(rounds)).text();
}

}  // namespace

std::string render_text(const Summary& summary) {
  TableRows rows = summary.settings;
  for (const Figure& figure : summary.figures) {
    auto& row = rows.emplace_back(1, std::string(figure.title));
    for (const Spread& spread : figure.sides) row.push_back(spread.text);
  }
  std::string text = fmt::format("{}\n{}\n\n{}{}", printable(origin_text(summary.origin)), summary.load, table(rows),
                                 summary.notes.empty() ? "" : "\n");
  for (const std::string& note : summary.notes) text += printable(note) + '\n';
  return text;
}

std::string render_json(const Summary& summary, const Load& load, const std::vector<Side>& sides) {
  std::vector<std::string> objects(sides.size());
  for (size_t i = 0; i < sides.size(); ++i) objects[i] = side_json(summary, load, sides[i], i);
  std::vector<std::string> notes(summary.notes.size());
  std::ranges::transform(summary.notes, notes.begin(), json_bytes);
  return JsonObject()
      .bytes("date", summary.origin.date)
      .bytes("client_host", summary.origin.host)
      .real("warmup_seconds", to_seconds(load.warmup))
      .real("duration_seconds", to_seconds(load.duration))
      .integer("producers", load.producers)
      .integer("consumers", load.consumers)
      .integer("partitions", load.topic.partitions)
      .integer("record_size", load.record_size)
      .integer("keys", load.keys)
      .integer("compressible", load.compressible)
      .integer("rate", load.rate)
      .raw("sides", json_array(objects))
      .raw("notes", json_array(notes))
      .line();
}

std::string render_html(const Summary& summary) {
  const std::string header = "<table>" + html_row(summary.settings[0], "th");
  std::string html = fmt::format("{}<p>{}</p>\n<p>{}</p>\n{}", kPageStart, escape_html(origin_text(summary.origin)),
                                 summary.load, header);
  for (const Figure& figure : summary.figures) html += html_bars(figure);
  html += "</table>\n<ul>";
  for (const std::string& note : summary.notes) html += fmt::format("<li>{}</li>\n", escape_html(note));
  html += "</ul>\n<h2>Settings</h2>\n" + header;
  for (size_t i = 1; i < summary.settings.size(); ++i) html += html_row(summary.settings[i], "td");
  return html + "</table>\n</html>\n";
}

}  // namespace pelton::cli::perf
