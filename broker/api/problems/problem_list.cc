#include "broker/api/problems/problem_list.h"

#include <fmt/format.h>

#include <algorithm>

#include "reactor/base/printable.h"

namespace pelton::broker {

ProblemList::Group& ProblemList::group_of(ProblemKind kind) {
  const auto found = std::ranges::find(groups_, kind, &Group::kind);
  return found != groups_.end() ? *found : groups_.emplace_back(kind);
}

void ProblemList::add(ProblemKind kind, std::string_view text) {
  if (!has_room(kind)) return count(kind);
  group_of(kind).texts.push_back(printable(text.substr(0, kMaxTextBytes)));
}

bool ProblemList::has_room(ProblemKind kind) const {
  const auto found = std::ranges::find(groups_, kind, &Group::kind);
  return found == groups_.end() || found->texts.size() < kMaxPerKind;
}

void ProblemList::count(ProblemKind kind, size_t problems) { group_of(kind).omitted += problems; }

std::vector<Problem> ProblemList::entries() const {
  std::vector<Problem> entries;
  for (const bool severe : {true, false}) {
    for (const Group& group : groups_) {
      if (group.kind.severe != severe || group.texts.empty()) continue;
      for (const std::string& text : group.texts) entries.push_back({group.kind, text});
      if (group.omitted == 0) continue;
      entries.back().text += fmt::format(" Further problems of this kind: {}.", group.omitted);
    }
  }
  return entries;
}

}  // namespace pelton::broker
