// The list of a broker's current problems, which the status page shows and DescribeLogDirs returns.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace pelton::broker {

struct ProblemKind {
  friend bool operator==(const ProblemKind&, const ProblemKind&) = default;

  std::string_view code;  // It is a literal, and a released name (docs/status-page.md).
  bool severe = false;    // The broker refuses writes, stops uploads or hides records.
};

struct Problem {
  ProblemKind kind;
  std::string text;  // It consists of whole sentences, with the cause and the remedy.
};

// ProblemList keeps the first few problems of each kind, and counts the others.
class ProblemList {
 public:
  static constexpr size_t kMaxPerKind = 5;
  static constexpr size_t kMaxTextBytes = 2048;

  // The text is cut after kMaxTextBytes, and its control characters are escaped.
  void add(ProblemKind kind, std::string_view text);
  // Returns whether add() would keep a text, so that a caller with many problems can call count() instead.
  [[nodiscard]] bool has_room(ProblemKind kind) const;
  void count(ProblemKind kind, size_t problems = 1);

  // Returns the severe problems first. The last text of a kind has the number of its omitted problems.
  [[nodiscard]] std::vector<Problem> entries() const;

 private:
  struct Group {
    ProblemKind kind;
    std::vector<std::string> texts;
    size_t omitted = 0;
  };

  Group& group_of(ProblemKind kind);

  std::vector<Group> groups_;
};

}  // namespace pelton::broker
