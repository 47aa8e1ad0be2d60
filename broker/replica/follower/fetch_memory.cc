#include "broker/replica/follower/held_responses.h"

#include <algorithm>

namespace pelton::broker {

bool HeldResponse::release() {
  if (--users > 0) return false;
  buffer.reset();
  return true;
}

std::shared_ptr<HeldResponse> HeldResponses::take() {
  const auto unused = std::ranges::find(responses_, size_t{0}, &HeldResponse::users);
  return unused != responses_.end() ? *unused : responses_.emplace_back(std::make_shared<HeldResponse>());
}

size_t HeldResponses::count() const {
  return responses_.size() - static_cast<size_t>(std::ranges::count(responses_, size_t{0}, &HeldResponse::users));
}

int64_t HeldResponses::record_bytes() const {
  int64_t bytes = 0;
  for (const auto& response : responses_) bytes += response->users > 0 ? response->record_bytes : 0;
  return bytes;
}

}  // namespace pelton::broker
