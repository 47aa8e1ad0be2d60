#include "tools/cli/records/json_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "broker/security/oauth/json.h"
#include "reactor/base/base64.h"
#include "tools/cli/base/help.h"
#include "tools/cli/base/terminal.h"

namespace pelton::cli {
namespace {

using broker::oauth::find_member;
using broker::oauth::Json;

Error bad_json(std::string message) { return {ErrorCode::kInvalidArgument, std::move(message)}; }

// Ignoring a misspelt name would lose data, and a missing value would become a tombstone.
Error check_json_fields(const Json& object, const std::vector<std::string_view>& known) {
  for (auto field = object.begin(); field != object.end(); ++field) {
    if (std::ranges::count(known, field.key()) > 0) continue;
    const std::string name = field.key().substr(0, 100);
    return bad_json(fmt::format("unknown field '{}'{}", name, suggestion(name, known)));
  }
  return object.contains("value") ? Error() : bad_json("the field 'value' is missing");
}

Error read_json_bytes(const Json& object, std::string_view name, std::deque<std::string>& storage,
                      client::NullableBytes& bytes) {
  bytes.reset();
  const Json* field = find_member(object, name);
  if (field == nullptr) return {};
  if (const auto* text = field->get_ptr<const std::string*>()) {
    bytes = storage.emplace_back(*text);
    return {};
  }
  const std::string* encoded = field->size() == 1 ? broker::oauth::find_string(*field, "base64") : nullptr;
  if (encoded == nullptr) return bad_json(fmt::format(R"('{}' must be a string, null or {{"base64":"..."}})", name));
  std::optional<std::string> decoded = decode_base64(*encoded);
  if (!decoded) return bad_json(fmt::format("'{}' is not valid Base64", name));
  bytes = storage.emplace_back(*std::move(decoded));
  return {};
}

Error read_json_headers(const Json& list, std::deque<std::string>& storage, std::vector<client::Header>& headers) {
  static const std::vector<std::string_view> kFields = {"key", "value"};
  constexpr const char* kForm = R"('headers' must have the form [{"key":"...","value":"..."}])";
  if (!list.is_array()) return bad_json(kForm);
  for (const Json& header : list) {
    if (find_member(header, "key") == nullptr) return bad_json(kForm);
    client::NullableBytes key;
    client::NullableBytes value;
    Error error = check_json_fields(header, kFields);
    if (!error) error = read_json_bytes(header, "key", storage, key);
    if (!error) error = read_json_bytes(header, "value", storage, value);
    if (error) return bad_json("in a header, " + error.message());
    headers.push_back({key.value_or(""), value});
  }
  return {};
}

std::optional<int64_t> json_natural(const Json* field, uint64_t max) {
  if (field == nullptr || !field->is_number_unsigned() || field->get<uint64_t>() > max) return std::nullopt;
  return field->get<int64_t>();
}

}  // namespace

Error JsonRecordParser::parse(std::string_view line, client::ProducerRecord& record) {
  static const std::vector<std::string_view> kFields = {
      "key", "value", "headers", "timestamp", "partition", "topic", "offset", "timestamp_type", "delivery_count"};
  if (line.contains('\0')) return bad_json("the input is not UTF-8; convert UTF-16 with 'iconv -f UTF-16 -t UTF-8'");
  const std::optional<Json> object = broker::oauth::parse_json_object(line);
  if (!object) return bad_json("each line must be one JSON object in UTF-8, without repeated names, as from 'jq -c'");
  if (Error error = check_json_fields(*object, kFields)) return error;

  const Json* timestamp = find_member(*object, "timestamp");
  record.timestamp = json_natural(timestamp, INT64_MAX);
  // A record without a timestamp is printed with -1.
  if (timestamp != nullptr && !record.timestamp &&
      (timestamp->type() != Json::value_t::number_integer || timestamp->get<int64_t>() != -1)) {
    return bad_json("'timestamp' must be an integer, in milliseconds since 1970");
  }
  // A time in seconds has 10 digits. It is not refused, because a copy must keep any timestamp.
  const int64_t time = record.timestamp.value_or(0);
  if (time >= 1'000'000'000 && time < 10'000'000'000 && !std::exchange(warned_of_seconds_, true)) {
    report(fmt::format("warning: timestamps are in milliseconds, so {} is in 1970; retention may delete the record",
                       time));
  }
  if (keep_partitions_) {
    record.partition = json_natural(find_member(*object, "partition"), INT32_MAX);
    if (!record.partition) return bad_json("--keep-partitions needs a partition number in the field 'partition'");
  }
  fields_.clear();
  record.headers.clear();
  if (Error error = read_json_bytes(*object, "key", fields_, record.key)) return error;
  if (Error error = read_json_bytes(*object, "value", fields_, record.value)) return error;
  const Json* headers = find_member(*object, "headers");
  return headers == nullptr ? Error() : read_json_headers(*headers, fields_, record.headers);
}

}  // namespace pelton::cli
