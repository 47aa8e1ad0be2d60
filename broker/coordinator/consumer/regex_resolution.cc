#include "broker/coordinator/consumer/regex_resolution.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <utility>

namespace pelton::broker::consumer_group {
namespace {

constexpr int64_t kMaxProgramBytes = 512 * 1024;
constexpr size_t kMaxResolvedBytes = 32 * 1024 * 1024;
// RE2 expands Unicode classes and counted repetitions before it checks the size of the program, which takes long.
constexpr size_t kMaxUnicodeClasses = 16;
constexpr int kMaxCountedRepetitions = 64;

size_t count_unicode_classes(std::string_view regex) {
  size_t count = 0;
  for (size_t i = 1; i < regex.size(); ++i) {
    if (regex[i - 1] == '\\' && (regex[i] == 'p' || regex[i] == 'P')) ++count;
  }
  return count;
}

re2::RE2::Options regex_options() {
  re2::RE2::Options options;
  options.set_log_errors(false);
  options.set_never_capture(true);
  options.set_max_mem(kMaxProgramBytes);
  return options;
}

}  // namespace

std::optional<std::string> regex_error(std::string_view regex) {
  if (regex.size() > kMaxRegexBytes) return fmt::format("it is longer than {} bytes", kMaxRegexBytes);
  if (count_unicode_classes(regex) > kMaxUnicodeClasses)
    return fmt::format("it has more than {} Unicode classes", kMaxUnicodeClasses);
  if (std::ranges::count(regex, '{') > kMaxCountedRepetitions)
    return fmt::format("it has more than {} opening braces", kMaxCountedRepetitions);
  re2::RE2 compiled(std::string(regex), regex_options());
  if (compiled.ok()) return std::nullopt;
  return compiled.error();
}

RegexResolution::RegexResolution(const Group& group, std::shared_ptr<const CatalogSnapshot> catalog, TopicFilter filter,
                                 int64_t now_ms)
    : catalog_(std::move(catalog)), filter_(std::move(filter)), now_ms_(now_ms) {
  entries_.reserve(group.subscribed_regexes().size());
  for (const auto& [regex, members] : group.subscribed_regexes()) entries_.push_back({.regex = regex});
}

void RegexResolution::run() {
  size_t bytes = 0;
  for (Entry& entry : entries_) {
    // Only another broker can have stored an expression that does not compile. It keeps its stored topics.
    re2::RE2 compiled(entry.regex, regex_options());
    if (!compiled.ok()) continue;
    ResolvedRegex resolved{.version = catalog_->end_offset() - 1, .timestamp_ms = now_ms_};
    for (const auto& [name, topic] : catalog_->topics()) {
      if (re2::RE2::FullMatch(name, compiled) && (!filter_ || filter_(name))) resolved.topics.push_back(name);
    }
    bytes += memory_bytes(resolved.topics);
    if (bytes > kMaxResolvedBytes) return;
    entry.resolved = std::move(resolved);
  }
}

}  // namespace pelton::broker::consumer_group
