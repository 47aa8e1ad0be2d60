// Parses single values as the JDK and Apache Kafka do. The functions are pure, and the text is UTF-8.
// tests/golden/syntax compares them with the originals.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <system_error>
#include <vector>

#include "reactor/base/result.h"

namespace pelton {

// Follows String.trim, which removes spaces and the control characters below them.
std::string_view java_trim(std::string_view text);

// Follows Long.parseLong, which accepts a plus sign and the digits of any script. The error is invalid_argument or
// result_out_of_range.
Result<int64_t, std::errc> parse_java_long(std::string_view text);

// Follows Double.parseDouble, but rejects NaN and infinite values.
std::optional<double> parse_java_double(std::string_view text);

// Follows the type BOOLEAN of ConfigDef.
std::optional<bool> parse_java_boolean(std::string_view text);

// Follows the type LIST of ConfigDef. Empty and repeated elements are kept.
std::vector<std::string_view> split_java_list(std::string_view text);

// Follows Duration.parse, but rejects a negative result. Unlike in Java, numbers can have any length, and the result
// saturates at INT64_MAX.
std::optional<int64_t> parse_java_duration_ms(std::string_view text);

struct HostAndPort {
  std::string_view scheme;
  std::string_view host;  // It has no brackets, and its characters are not checked.
  bool bracketed = false;
  std::optional<uint16_t> port;  // It is empty unless the text ends with a number from 0 to 65535.
};

// Splits [scheme://]host:port, as Utils.getHost and Utils.getPort do. Returns nothing if no colon follows the host.
std::optional<HostAndPort> split_host_and_port(std::string_view text);

// Returns whether Apache Kafka allows all of these characters in a host.
bool has_host_characters(std::string_view host);

}  // namespace pelton
