#include "broker/core/metadata/kept_metadata.h"

#include <algorithm>
#include <utility>

namespace pelton::broker {

Bytes KeptMetadata::find(const Asker& asker) const {
  auto found = std::ranges::find(answers_, asker, &Answer::asker);
  return found == answers_.end() ? Bytes() : Bytes(found->body);
}

void KeptMetadata::keep(Asker asker, std::vector<uint8_t> body) {
  if (body.size() > kMostBytes) return;
  answers_.push_back({std::move(asker), std::move(body)});
  while (answers_.size() > kMostAnswers || bytes() > kMostBytes) answers_.erase(answers_.begin());
}

size_t KeptMetadata::bytes() const {
  size_t all = 0;
  for (const Answer& answer : answers_) all += answer.body.size();
  return all;
}

}  // namespace pelton::broker
