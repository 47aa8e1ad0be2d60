// The produce command sends each line of standard input, or each file, as one record.
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "reactor/base/trim.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/records/deliveries.h"
#include "tools/cli/records/json_record.h"
#include "tools/cli/records/records_commands.h"

namespace pelton::cli {
namespace {

// Splits a line into headers, key and value, with the settings of Apache Kafka's LineMessageReader.
class LineParser {
 public:
  explicit LineParser(Arguments& arguments) {
    Settings settings(arguments, "--reader-property");
    null_marker_ = settings.text("null.marker");
    auto separator = [&](const std::string& name, const std::string& fallback) {
      std::string value = settings.text(name).value_or(fallback);
      if (value.empty()) arguments.fail(fmt::format("{} must not be empty", name));
      if (value == null_marker_) arguments.fail(fmt::format("{} and null.marker must differ", name));
      return value;
    };
    parse_key_ = settings.flag("parse.key", arguments.has("--key-separator"));
    parse_headers_ = settings.flag("parse.headers", false);
    ignore_error_ = settings.flag("ignore.error", false);
    key_separator_ =
        separator("key.separator", arguments.unescaped("--key-separator", arguments.text("--key-separator", "\t")));
    headers_delimiter_ = separator("headers.delimiter", "\t");
    headers_separator_ = separator("headers.separator", ",");
    headers_key_separator_ = separator("headers.key.separator", ":");
    if (headers_delimiter_ == headers_separator_ || headers_delimiter_ == headers_key_separator_ ||
        headers_separator_ == headers_key_separator_) {
      arguments.fail("headers.delimiter, headers.separator and headers.key.separator must differ");
    }
    arguments.exclusive({"--key", "--key-separator"});
    if (parse_key_ && arguments.has("--key")) arguments.fail("--key and parse.key cannot be used together");
    if (parse_headers_ && arguments.has("--header")) {
      arguments.fail("--header and parse.headers cannot be used together");
    }
    settings.finish();
  }

  // The record receives views into the line. It keeps its key and its headers unless they are parsed.
  Error parse(std::string_view line, client::ProducerRecord& record) const {
    if (parse_headers_) {
      record.headers.clear();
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

// Reads the input and sends its records. It must outlive the Deliveries, because the callbacks use it.
class ProduceRun {
 public:
  explicit ProduceRun(Arguments& arguments)
      : topic_(arguments.required_text("--topic")),
        key_(arguments.text("--key")),
        headers_(arguments.texts("--header")),
        files_(arguments.texts("--file")),
        delimiter_(arguments.unescaped("--delimiter", arguments.text("--delimiter", "\n"))),
        is_json_(arguments.has("--input-json")),
        line_parser_(arguments),
        json_parser_(arguments.has("--keep-partitions")) {
    arguments.exclusive({"--input-json", "--file", "--delimiter"});
    arguments.exclusive({"--input-json", "--file", "--reader-property"});
    arguments.exclusive({"--input-json", "--file", "--key-separator"});
    arguments.exclusive({"--input-json", "--key"});
    arguments.exclusive({"--input-json", "--header"});
    arguments.exclusive({"--keep-partitions", "--partition"});
    if (arguments.has("--keep-partitions") && !is_json_) arguments.fail("--keep-partitions needs --input-json");
    for (const std::string& path : files_) {
      const int code = path == "-" || ::access(path.c_str(), R_OK) == 0 ? 0 : errno;
      if (code != 0) arguments.fail(stream_error("read " + path, code).message());
    }
    record_.topic = topic_;
    record_.partition = arguments.number("--partition", 0, INT32_MAX);
    if (arguments.has("--key")) record_.key = key_;
    for (std::string_view header : headers_) {
      const size_t equals = header.find('=');
      if (equals == std::string_view::npos) arguments.fail("--header needs the form NAME=VALUE");
      record_.headers.push_back({header.substr(0, equals), header.substr(equals + 1)});
    }
  }
  ProduceRun(const ProduceRun&) = delete;
  ProduceRun& operator=(const ProduceRun&) = delete;

  Error await_partitions(client::Producer& producer) {
    auto count = await_topic(producer, topic_);
    if (!count) return count.error();
    partition_count_ = *count;
    return check_partition();
  }

  Error send_input(client::Producer& producer, Deliveries& deliveries, size_t max_record_bytes) {
    if (files_.empty()) return send_lines(producer, deliveries, max_record_bytes);
    for (size_t number = 1; number <= files_.size() && deliveries.failures() == 0; ++number) {
      auto content = read_whole_file(files_[number - 1], max_record_bytes);
      if (!content) return at_place(number, content.error());
      record_.value = *content;
      send(producer, deliveries, number);
    }
    return {};
  }

  [[nodiscard]] int64_t sent() const { return sent_; }

 private:
  static Expected<std::string> read_whole_file(const std::string& path, size_t max_record_bytes) {
    const int file = path == "-" ? ::dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (file < 0) return stream_error("open the file", errno);
    LineReader reader("", file);
    reader.allow_bytes(max_record_bytes);
    auto content = reader.next();
    while (content && !reader.at_end()) content = reader.next();
    ::close(file);
    if (!content) return content.error();
    // Ctrl-C also ends the writer of a pipe, so the content may be incomplete.
    if (interrupted()) return stream_error("read the file", EINTR);
    return std::string(content->value_or(""));
  }

  Error send_lines(client::Producer& producer, Deliveries& deliveries, size_t max_record_bytes) {
    LineReader reader(delimiter_);
    reader.allow_bytes(max_record_bytes);
    for (size_t number = 0; !reader.at_end() && deliveries.failures() == 0;) {
      auto line = reader.next();
      if (!line) return line.error();
      if (!*line) continue;
      ++number;
      if (is_json_ && trim(**line).empty()) continue;
      if (!is_json_) warn_of_windows_text(**line, number);
      Error error = is_json_ ? json_parser_.parse(**line, record_) : line_parser_.parse(**line, record_);
      if (error && trim(**line).empty()) continue;  // A blank line lacks the separators, and has nothing to lose.
      if (!error && is_json_) error = check_partition();
      if (error) return at_place(number, error);
      send(producer, deliveries, number);
    }
    return {};
  }

  // The bytes are sent as they are, because a value may be binary.
  void warn_of_windows_text(std::string_view line, size_t number) {
    if (number == 1 && line.starts_with("\xef\xbb\xbf")) {
      report(
          "warning: the input begins with a byte order mark, which stays in the first key or value; save the file "
          "without it");
    } else if (number == 1 && (line.starts_with("\xff\xfe") || line.starts_with("\xfe\xff"))) {
      report("warning: the input begins with the byte order mark of UTF-16; convert the file to UTF-8");
    }
    if (delimiter_ == "\n" && line.ends_with('\r') && !std::exchange(warned_of_return_, true)) {
      report(fmt::format(R"(warning: line {} ends with \r, which stays in its value; use --delimiter '\r\n')", number));
    }
  }

  void send(client::Producer& producer, Deliveries& deliveries, size_t number) {
    ++sent_;
    producer.send(record_, [this, &deliveries, number](const client::RecordMetadata&, const Error& error) {
      if (error) deliveries.add_failure(at_place(number, error));
    });
  }

  // The producer would wait for max.block.ms in case the partition is about to be created.
  [[nodiscard]] Error check_partition() const {
    if (!record_.partition || static_cast<size_t>(*record_.partition) < partition_count_) return {};
    return {ErrorCode::kUnknownTopicOrPartition,
            fmt::format("topic '{}' has no partition {}", topic_, *record_.partition)};
  }

  [[nodiscard]] Error at_place(size_t number, const Error& error) const {
    if (!files_.empty()) return {error.code(), fmt::format("{}: {}", files_[number - 1], error.message())};
    return {error.code(), fmt::format("{} {}: {}", delimiter_ == "\n" ? "line" : "record", number, error.message())};
  }

  const std::string topic_;
  const std::string key_;
  const std::vector<std::string> headers_;
  const std::vector<std::string> files_;
  const std::string delimiter_;
  const bool is_json_;
  LineParser line_parser_;
  JsonRecordParser json_parser_;
  client::ProducerRecord record_;
  size_t partition_count_ = 0;
  int64_t sent_ = 0;
  bool warned_of_return_ = false;
};

Error run_produce(Arguments& arguments) {
  ProduceRun run(arguments);
  Clients clients(arguments);
  clients.set_from_option("compression.type", "--compression-codec");
  auto producer = clients.producer();
  if (!producer) return producer.error();
  if (Error error = run.await_partitions(*producer)) return error;

  Deliveries deliveries(*producer);
  // The producer has checked this number.
  const size_t max_record_bytes = std::strtoull(clients.get("max.request.size").c_str(), nullptr, 10);
  Error input_error = run.send_input(*producer, deliveries, max_record_bytes);
  Error delivery_error = deliveries.finish(run.sent());
  if (input_error && delivery_error) report(input_error.message());
  JsonObject counts;
  counts.bytes("topic", arguments.text("--topic"))
      .integer("delivered", run.sent() - deliveries.failures())
      .integer("failed", deliveries.failures());
  Error output_error = print_outcome(arguments, counts, "");
  if (delivery_error) return delivery_error;
  return input_error ? input_error : output_error;
}

}  // namespace

Command produce_command() {
  return {
      .name = "produce",
      .summary = "Send each line of standard input, or a whole file, as a record.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC", "The topic to write to."},
              {"--partition", "N", "Write to this partition instead of letting the partitioner choose."},
              {"--key", "KEY", "Give every record this key."},
              {"--key-separator", "TEXT", "Split each line into a key and a value at this text."},
              {"--header", "NAME=VALUE", "Give every record this header.", true},
              {"--file", "FILE", "Send this whole file as one value; '-' is standard input.", true},
              {"--delimiter", "TEXT", R"(Split the input at this text instead of newlines, such as '\0' or '\n\n'.)"},
              {"--input-json", "", "Read the output of 'consume --json', with keys, headers and timestamps."},
              {"--keep-partitions", "", "With --input-json, write each record to the partition that it names."},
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

Examples:
  pelton-cli consume chat -e --json | pelton-cli produce chat-copy --input-json
  echo 'alice:hello' | pelton-cli produce chat -K :)",
      .run = run_produce,
  };
}

}  // namespace pelton::cli
