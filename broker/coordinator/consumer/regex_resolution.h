// Finds the topics that match the regular expressions of a group. The syntax is RE2's, and the whole name must match.
//
// A resolution scans all topic names, and only the expressions whose topics changed are written.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/consumer/group.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker::consumer_group {

// Returns false for a topic that the client may not describe. It runs on a worker thread, so it owns what it reads.
using TopicFilter = std::function<bool(std::string_view topic)>;

// A longer expression is rejected, because the shard compiles a new expression to validate it.
inline constexpr size_t kMaxRegexBytes = 4096;

// Returns the reason if the expression is invalid or too large.
std::optional<std::string> regex_error(std::string_view regex);

// It copies its input from the group, so run() may be called on any thread.
class RegexResolution {
 public:
  struct Entry {
    std::string regex;
    std::optional<ResolvedRegex> resolved;  // It has no value if the expression or its matches are too large.
  };

  // An empty filter allows every topic.
  RegexResolution(const Group& group, std::shared_ptr<const CatalogSnapshot> catalog, TopicFilter filter,
                  int64_t now_ms);

  void run();
  const std::vector<Entry>& entries() const { return entries_; }

 private:
  std::shared_ptr<const CatalogSnapshot> catalog_;
  TopicFilter filter_;
  int64_t now_ms_;
  std::vector<Entry> entries_;
};

}  // namespace pelton::broker::consumer_group
