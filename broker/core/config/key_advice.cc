#include "broker/core/config/key_advice.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <span>

#include "reactor/base/java_values.h"

namespace pelton::broker {
namespace {

struct KeyUnit {
  std::string_view names;
  int64_t size;
};

// The units are in descending order.
constexpr KeyUnit kKeyTimeUnits[] = {
    {"years,year", 31'536'000'000'000},
    {"months,month", 2'678'400'000'000},
    {"weeks,week", 604'800'000'000},
    {"days,day,d", 86'400'000'000},
    {"hours,hour,hrs,hr,h", 3'600'000'000},
    {"minutes,minute,mins,min", 60'000'000},
    {"seconds,second,secs,sec,s", 1'000'000},
    {"ms,millis,milliseconds,msec", 1'000},
    {"us,micros,microseconds", 1},
};
constexpr KeyUnit kKeySizeUnits[] = {
    {"tb,tib,terabytes", int64_t{1} << 40},
    {"gb,gib,gigabytes", 1 << 30},
    {"mb,mib,megabytes", 1 << 20},
    {"kb,kib,kilobytes", 1 << 10},
    {"bytes,size", 1},
};

std::string converted_setting(std::string_view key, std::string_view value, int64_t from, int64_t to) {
  const auto number = parse_java_long(java_trim(value));
  if (number && *number == -1) return fmt::format("; use {}=-1", key);
  if (!number || *number < 0 || *number > INT64_MAX / from || *number * from % to != 0)
    return fmt::format("; use {} and convert the value", key);
  return fmt::format("; use {}={}", key, *number * from / to);
}

std::string unit_hint(std::string_view name, std::string_view value,
                      const std::function<bool(std::string_view)>& is_key) {
  const std::string_view stem = name.substr(0, name.rfind('.') + 1);
  for (auto units : {std::span<const KeyUnit>(kKeyTimeUnits), std::span<const KeyUnit>(kKeySizeUnits)}) {
    const auto given = std::ranges::find_if(units, [&](const KeyUnit& unit) {
      return std::ranges::count(split_java_list(unit.names), name.substr(stem.size())) > 0;
    });
    if (given == units.end()) continue;
    std::string hint;
    for (const KeyUnit& unit : units) {
      for (std::string_view suffix : split_java_list(unit.names)) {
        const std::string key = fmt::format("{}{}", stem, suffix);
        if (!is_key(key)) continue;
        hint = converted_setting(key, value, given->size, unit.size);
        if (unit.size <= given->size) return hint;
      }
    }
    return hint;
  }
  return {};
}

}  // namespace

std::string key_advice(std::string_view name, std::string_view value, std::string_view near,
                       const std::function<bool(std::string_view)>& is_key) {
  std::string hint = unit_hint(name, value, is_key);
  const bool is_misspelled = !near.empty() && (hint.empty() || hint == fmt::format("; use {}={}", near, value));
  return is_misspelled ? fmt::format("; did you mean {}?", near) : hint;
}

}  // namespace pelton::broker
