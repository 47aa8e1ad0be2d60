// The produce command sends each line of standard input as one record.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "tools/cli/clients.h"
#include "tools/cli/deliveries.h"
#include "tools/cli/results.h"
#include "tools/cli/terminal.h"

namespace pelton::cli {
namespace {

// Splits a line into headers, key and value, with the settings of Apache Kafka's LineMessageReader.
class LineParser {
 public:
  explicit LineParser(Arguments& arguments) {
    Settings settings(arguments, "--reader-property");
    null_marker_ = settings.text("null.marker");
    auto separator = [&](const std::string& name, const char* fallback) {
      std::string value = settings.text(name).value_or(fallback);
      if (value.empty()) arguments.fail(fmt::format("{} must not be empty", name));
      if (value == null_marker_) arguments.fail(fmt::format("{} and null.marker must differ", name));
      return value;
    };
    parse_key_ = settings.flag("parse.key", false);
    parse_headers_ = settings.flag("parse.headers", false);
    ignore_error_ = settings.flag("ignore.error", false);
    key_separator_ = separator("key.separator", "\t");
    headers_delimiter_ = separator("headers.delimiter", "\t");
    headers_separator_ = separator("headers.separator", ",");
    headers_key_separator_ = separator("headers.key.separator", ":");
    if (headers_delimiter_ == headers_separator_ || headers_delimiter_ == headers_key_separator_ ||
        headers_separator_ == headers_key_separator_) {
      arguments.fail("headers.delimiter, headers.separator and headers.key.separator must differ");
    }
    settings.finish();
  }

  // The record receives views into the line.
  Error parse(std::string_view line, client::ProducerRecord& record) const {
    record.headers.clear();
    record.key.reset();
    if (parse_headers_) {
      client::NullableBytes headers = take_field(line, headers_delimiter_);
      if (!headers && !ignore_error_) return missing("headers.delimiter");
      if (Error error = parse_headers(unless_null(headers), record)) return error;
    }
    if (parse_key_) {
      client::NullableBytes key = take_field(line, key_separator_);
      if (!key && !ignore_error_) return missing("key.separator");
      record.key = unless_null(key);
    }
    record.value = unless_null(line);
    return {};
  }

 private:
  // Removes the text up to the separator, and the separator, from `rest`. It returns nothing if there is no separator.
  static client::NullableBytes take_field(std::string_view& rest, std::string_view separator) {
    size_t end = rest.find(separator);
    if (end == std::string_view::npos) return std::nullopt;
    std::string_view field = rest.substr(0, end);
    rest.remove_prefix(end + separator.size());
    return field;
  }

  static Error missing(std::string_view separator) {
    return {ErrorCode::kInvalidArgument, fmt::format("{} was not found", separator)};
  }

  [[nodiscard]] client::NullableBytes unless_null(client::NullableBytes field) const {
    return field == null_marker_ ? std::nullopt : field;
  }

  Error parse_headers(client::NullableBytes headers, client::ProducerRecord& record) const {
    for (std::string_view rest = headers.value_or(""); !rest.empty();) {
      std::string_view pair = rest.substr(0, rest.find(headers_separator_));
      rest.remove_prefix(std::min(rest.size(), pair.size() + headers_separator_.size()));
      client::NullableBytes key = take_field(pair, headers_key_separator_);
      if (!key && !ignore_error_) return missing("headers.key.separator");
      if (key && !unless_null(key)) return {ErrorCode::kInvalidArgument, "a header key cannot be null"};
      record.headers.push_back(key ? client::Header{*key, unless_null(pair)} : client::Header{pair, std::nullopt});
    }
    return {};
  }

  bool parse_key_;
  bool parse_headers_;
  bool ignore_error_;
  std::string key_separator_;
  std::string headers_delimiter_;
  std::string headers_separator_;
  std::string headers_key_separator_;
  std::optional<std::string> null_marker_;
};

Error run_produce(Arguments& arguments) {
  std::string topic = arguments.required_text("--topic");
  client::ProducerRecord record{.topic = topic, .partition = arguments.number("--partition", 0, INT32_MAX)};
  LineParser parser(arguments);
  Clients clients(arguments);
  clients.set_from_option("compression.type", "--compression-codec");
  auto producer = clients.producer();
  if (!producer) return producer.error();
  auto partitions = await_topic(*producer, topic);
  if (!partitions) return partitions.error();
  // send() would wait for max.block.ms in case the partition is about to be created.
  if (record.partition && static_cast<size_t>(*record.partition) >= *partitions) {
    return {ErrorCode::kUnknownTopicOrPartition,
            fmt::format("topic '{}' has no partition {}", topic, *record.partition)};
  }

  Deliveries deliveries(*producer);
  LineReader reader;
  Error input_error;
  int64_t sent = 0;
  while (!input_error && !reader.at_end() && deliveries.failures() == 0) {
    auto line = reader.next();
    input_error = line.error();
    if (!line || !*line) continue;
    if (Error error = parser.parse(**line, record)) {
      input_error = Error(error.code(), fmt::format("line {}: {}", sent + 1, error.message()));
      break;
    }
    producer->send(record, [&deliveries, number = ++sent](const client::RecordMetadata&, const Error& error) {
      if (error) deliveries.add_failure({error.code(), fmt::format("line {}: {}", number, error.message())});
    });
  }
  Error delivery_error = deliveries.finish(sent);
  if (input_error && delivery_error) report(input_error.message());
  JsonObject counts;
  counts.bytes("topic", topic)
      .integer("delivered", sent - deliveries.failures())
      .integer("failed", deliveries.failures());
  Error output_error = print_outcome(arguments, counts, "");
  if (delivery_error) return delivery_error;
  return input_error ? input_error : output_error;
}

}  // namespace

Command produce_command() {
  return {
      .name = "produce",
      .summary = "Send each line of standard input as a record.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC", "The topic to write to."},
              {"--partition", "N", "Write to this partition instead of letting the partitioner choose."},
              {"--compression-codec", "CODEC", "Compress with none, gzip, snappy, lz4 or zstd."},
              {"--reader-property", "NAME=VALUE", "Set how a line is split; see below.", true},
              {"--json", "", "At the end, print the numbers of delivered and failed records as a JSON object."},
          },
      .notes = R"(Reader properties, with their defaults:
  parse.key=false       key.separator=<tab>
  parse.headers=false   headers.delimiter=<tab>   headers.separator=,   headers.key.separator=:
  null.marker           A key, value, header value or header list with this text is null.
  ignore.error=false    If this is true, a line may lack its key or headers.
With keys and headers, a line looks like this: h1:v1,h2:v2<tab>key<tab>value

Example:
  echo 'alice:hello' | pelton-cli produce chat --reader-property parse.key=true --reader-property key.separator=:)",
      .run = run_produce,
  };
}

}  // namespace pelton::cli
