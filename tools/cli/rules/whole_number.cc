#include "tools/cli/rules/whole_number.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <span>

#include "broker/core/common/ascii.h"
#include "reactor/base/java_values.h"

namespace pelton::cli {
namespace {

constexpr std::string_view kDecimalDigits = "0123456789";
constexpr long double kLargestLong = std::numeric_limits<int64_t>::max();

struct NumberUnit {
  std::string_view names;  // Each name is enclosed in spaces.
  int64_t factor;
  int64_t binary_factor = 0;  // It is set if the names are also in use for a power of 1024.
};
constexpr NumberUnit kMillisecondUnits[] = {
    {" ms msec millis millisecond milliseconds ", 1},
    {" s sec secs second seconds ", 1000},
    {" m min mins minute minutes ", 60'000},
    {" h hr hrs hour hours ", 3'600'000},
    {" d day days ", 86'400'000},
    {" w week weeks ", 604'800'000},
    {" y year years ", 31'536'000'000},
};
constexpr NumberUnit kByteUnits[] = {
    {" b byte bytes ", 1},
    {" k kb ", 1000, 1LL << 10},
    {" m mb ", 1'000'000, 1LL << 20},
    {" g gb ", 1'000'000'000, 1LL << 30},
    {" t tb ", 1'000'000'000'000, 1LL << 40},
    {" ki kib ", 1LL << 10},
    {" mi mib ", 1LL << 20},
    {" gi gib ", 1LL << 30},
    {" ti tib ", 1LL << 40},
};

// Unlike a double, a long double holds every 64-bit integer.
std::optional<long double> parse_decimal(std::string_view text) {
  if (text.find_first_not_of("0123456789+-.eE") != std::string_view::npos || !parse_java_double(text)) return {};
  return std::strtold(std::string(text).c_str(), nullptr);
}

struct Quantity {
  long double amount;
  const NumberUnit* unit;
};

// Removes a number and its unit, such as "1.5 h", from the start of the text.
std::optional<Quantity> take_quantity(std::string_view& text, std::span<const NumberUnit> units) {
  const size_t unit_start = std::min(text.find_first_not_of("0123456789."), text.size());
  const size_t unit_end = std::min(text.find_first_of(kDecimalDigits, unit_start), text.size());
  const auto amount = parse_decimal(text.substr(0, unit_start));
  const std::string name =
      fmt::format(" {} ", broker::ascii_lowercase(java_trim(text.substr(unit_start, unit_end - unit_start))));
  text.remove_prefix(unit_end);
  const auto unit = std::ranges::find_if(units, [&](const NumberUnit& each) { return each.names.contains(name); });
  if (!amount || unit == units.end()) return std::nullopt;
  return Quantity{*amount, &*unit};
}

std::string advice_to_write(long double number) {
  if (number > kLargestLong) return fmt::format("; write at most {}", std::numeric_limits<int64_t>::max());
  return number < -kLargestLong ? "" : fmt::format("; write {}", std::llround(number));
}

std::string duration_advice(std::string_view text, int64_t unit_ms) {
  if (const auto iso = parse_java_duration_ms(text)) return advice_to_write(static_cast<long double>(*iso) / unit_ms);
  if (text.ends_with('M')) return {};  // It may mean months.
  long double total_ms = 0;
  do {
    const auto part = take_quantity(text, kMillisecondUnits);
    if (!part) return {};
    total_ms += part->amount * part->unit->factor;
  } while (!text.empty());
  return advice_to_write(total_ms / unit_ms);
}

std::string size_advice(std::string_view text) {
  if (text.ends_with("/s")) text.remove_suffix(2);
  const auto size = take_quantity(text, kByteUnits);
  if (!size || !text.empty()) return {};
  std::string advice = advice_to_write(size->amount * size->unit->factor);
  const long double binary = size->amount * size->unit->binary_factor;
  if (binary == 0 || binary > kLargestLong) return advice;
  return fmt::format("{}, or {} for multiples of 1024", advice, std::llround(binary));
}

// Reads digits in groups, such as 604_800_000, 600.000 and 1,000.
std::optional<long double> parse_grouped_digits(std::string_view text) {
  const size_t last_group = text.size() - (text.find_last_not_of(kDecimalDigits) + 1);
  if (text.starts_with('0') || (last_group != 3 && !text.contains('_'))) return std::nullopt;
  std::string digits(text);
  // The last three separators are the no-break space, the narrow one and the typographic apostrophe.
  for (std::string_view separator : {"_", ".", ",", "'", " ", "\u00a0", "\u202f", "\u2019"}) {
    for (size_t at = digits.find(separator); at != std::string::npos; at = digits.find(separator, at)) {
      digits.erase(at, separator.size());
    }
  }
  return digits.find_first_not_of(kDecimalDigits) == std::string::npos ? parse_decimal(digits) : std::nullopt;
}

}  // namespace

std::optional<int64_t> parse_whole_number(std::string_view text) {
  if (const auto integer = parse_java_long(text.ends_with(".0") ? text.substr(0, text.size() - 2) : text)) {
    return *integer;
  }
  const size_t exponent = text.find_first_of("eE");
  const auto value = parse_decimal(text);
  if (exponent == std::string_view::npos || !value || *value != std::floor(*value)) return std::nullopt;
  // A program has probably rounded a number that has more digits than a double can hold.
  constexpr size_t kExactDigits = std::numeric_limits<double>::digits10;
  if (std::abs(*value) > (exponent > kExactDigits ? 0x1p53L - 1 : kLargestLong)) return std::nullopt;
  return static_cast<int64_t>(*value);
}

std::string number_advice(std::string_view name, std::string_view text) {
  constexpr size_t kMaxNumberLength = 64;
  if (text.size() > kMaxNumberLength) return {};
  text = java_trim(text);
  const auto decimal = parse_decimal(text);
  const bool is_whole = decimal && *decimal == std::floor(*decimal);
  if (const auto grouped = parse_grouped_digits(text)) {
    std::string advice = advice_to_write(*grouped);
    if (!is_whole || *decimal == *grouped) return advice;
    return fmt::format("{}, or {:.0f} if the dot is a decimal point", advice, *decimal);
  }
  if (decimal) return is_whole ? advice_to_write(*decimal) : "";
  if (name.ends_with(".ms")) return duration_advice(text, 1);
  if (name.ends_with(".seconds") || name.ends_with(".secs")) return duration_advice(text, 1000);
  if (name.ends_with(".minutes")) return duration_advice(text, 60'000);
  if (name.ends_with(".hours")) return duration_advice(text, 3'600'000);
  return size_advice(text);
}

std::string whole_number_refusal(std::string_view name, std::string_view text) {
  const std::string advice = number_advice(name, text);
  return fmt::format("{} must be a whole number, not '{}'{}", name, text,
                     advice.empty() ? "; write only digits" : advice);
}

client::Error with_number_advice(const client::Error& error, const std::map<std::string, std::string>& settings) {
  const std::string& message = error.message();
  // The last two phrases are those of Apache Kafka.
  if (!message.contains("not a whole number") && !message.contains("of type LONG") &&
      !message.contains("of type INT")) {
    return error;
  }
  for (const auto& [name, text] : settings) {
    if (parse_java_long(text) || !message.contains(name) || !message.contains(text)) continue;
    if (const std::string advice = number_advice(name, text); !advice.empty()) {
      return {error.code(), message.substr(0, message.find_last_not_of('.') + 1) + advice};
    }
  }
  return error;
}

bool is_integer_quota(std::string_view name) {
  return name.ends_with("_byte_rate") || name == "connection_creation_rate";
}

std::string quota_refusal(std::string_view name, std::string_view text) {
  const std::optional<double> value = parse_java_double(text);
  if (value.value_or(0) <= 0) {
    const bool has_advice = !value && is_integer_quota(name);
    return fmt::format("{} must be a positive number, not '{}'{}", name, text,
                       has_advice ? number_advice(name, text) : "");
  }
  return is_integer_quota(name) && !parse_whole_number(java_trim(text)) ? whole_number_refusal(name, text) : "";
}

}  // namespace pelton::cli
