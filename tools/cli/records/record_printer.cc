#include "tools/cli/records/record_printer.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>
#include <vector>

#include "tools/cli/base/format.h"
#include "tools/cli/base/times.h"

namespace pelton::cli {
namespace {

std::string_view timestamp_type(const client::ConsumerRecord& record) {
  return record.log_append_time ? "LogAppendTime" : "CreateTime";
}

std::string record_json(const client::ConsumerRecord& record, std::optional<int32_t> delivery_count) {
  std::vector<std::string> headers;
  for (const client::Header& header : record.headers()) {
    headers.push_back(JsonObject().bytes("key", header.key).bytes("value", header.value).text());
  }
  JsonObject object;
  object.bytes("topic", record.topic)
      .integer("partition", record.partition)
      .integer("offset", record.offset)
      .integer("timestamp", record.timestamp)
      .bytes("timestamp_type", timestamp_type(record))
      .raw("headers", json_array(headers))
      .bytes("key", record.key)
      .bytes("value", record.value);
  if (delivery_count) object.integer("delivery_count", *delivery_count);
  return object.line();
}

constexpr std::string_view kFormatFields = "tpoksvhKSTd%";

// The fields that kcat has too are printed as it prints them.
std::string& append_field(char field, const client::ConsumerRecord& record, std::string& out) {
  switch (field) {
    case 't':
      return out += record.topic;
    case 'p':
      return out += std::to_string(record.partition);
    case 'o':
      return out += std::to_string(record.offset);
    case 'k':
      return out += record.key.value_or("");
    case 's':
    case 'v':
      return out += record.value.value_or("");
    case 'K':
      return out += std::to_string(record.key ? std::ssize(*record.key) : -1);
    case 'S':
      return out += std::to_string(record.value ? std::ssize(*record.value) : -1);
    case 'T':
      return out += std::to_string(record.timestamp);
    case 'd':
      return out += record.timestamp < 0 ? "-" : format_time(record.timestamp);
    case '%':
      return out += '%';
    case 'h':
      for (const char* separator = ""; const client::Header& header : record.headers()) {
        out.append(std::exchange(separator, ",")).append(header.key).append("=").append(header.value.value_or("NULL"));
      }
      return out;
    default:
      return out;
  }
}

}  // namespace

RecordPrinter::RecordPrinter(Arguments& arguments) : json_(arguments.has("--json")) {
  arguments.exclusive({"--json", "--format", "--formatter-property"});
  if (arguments.has("--format")) read_format(arguments);
  Settings settings(arguments, "--formatter-property");
  print_timestamp_ = settings.flag("print.timestamp", false);
  print_partition_ = settings.flag("print.partition", false);
  print_offset_ = settings.flag("print.offset", false);
  print_delivery_ = settings.flag("print.delivery", false);
  print_headers_ = settings.flag("print.headers", false);
  print_key_ = settings.flag("print.key", false);
  print_value_ = settings.flag("print.value", true);
  key_separator_ = settings.text("key.separator").value_or("\t");
  line_separator_ = settings.text("line.separator").value_or("\n");
  headers_separator_ = settings.text("headers.separator").value_or(",");
  null_literal_ = settings.text("null.literal").value_or("null");
  settings.finish();
}

void RecordPrinter::read_format(Arguments& arguments) {
  const std::string text = arguments.text("--format");
  if (text == "json") return arguments.fail("--format takes a format string; use --json for JSON");
  std::string_view rest = text;
  for (size_t at = rest.find('%'); at != std::string_view::npos; at = rest.find('%')) {
    if (at + 1 == rest.size() || !kFormatFields.contains(rest[at + 1])) {
      return arguments.fail(fmt::format("--format has no field '{}'", rest.substr(at, 2)));
    }
    format_.push_back({arguments.unescaped("--format", rest.substr(0, at)), rest[at + 1]});
    rest.remove_prefix(at + 2);
  }
  format_.push_back({arguments.unescaped("--format", rest), 0});
}

void RecordPrinter::append(const client::ConsumerRecord& record, std::string& out,
                           std::optional<int32_t> delivery_count) const {
  if (json_) {
    out += record_json(record, delivery_count);
    return;
  }
  if (!format_.empty()) {
    for (const FormatPart& part : format_) append_field(part.field, record, out += part.literal);
    return;
  }
  bool first = true;
  auto add = [&](std::string_view field) {
    if (!std::exchange(first, false)) out += key_separator_;
    out += field;
  };
  if (print_timestamp_) add(fmt::format("{}:{}", timestamp_type(record), record.timestamp));
  if (print_partition_) add(fmt::format("Partition:{}", record.partition));
  if (print_offset_) add(fmt::format("Offset:{}", record.offset));
  if (print_delivery_) add(delivery_count ? fmt::format("Delivery:{}", *delivery_count) : "Delivery:NOT_PRESENT");
  if (print_headers_) add(headers_text(record));
  if (print_key_) add(record.key.value_or(null_literal_));
  if (print_value_) add(record.value.value_or(null_literal_));
  out += line_separator_;
}

std::string RecordPrinter::headers_text(const client::ConsumerRecord& record) const {
  std::string text;
  for (const client::Header& header : record.headers()) {
    if (!text.empty()) text += headers_separator_;
    text.append(header.key).append(":").append(header.value.value_or(null_literal_));
  }
  return text.empty() ? "NO_HEADERS" : text;
}

}  // namespace pelton::cli
