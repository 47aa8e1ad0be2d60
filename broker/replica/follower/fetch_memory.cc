#include "broker/replica/follower/fetch_memory.h"

#include <utility>

namespace pelton::broker {

void intrusive_ptr_release(HeldResponse* response) {
  if (--response->users > 0) return;
  response->unlink();
  response->buffer.reset();
  response->gap_markers.clear();
  response->memory->lend(*response, 0);
  response->memory->unused_.push_back(response);
}

ResponseRef FetchMemory::take() {
  if (unused_.empty()) unused_.push_back(&responses_.emplace_back());
  ResponseRef response(unused_.back());
  unused_.pop_back();
  response->memory = this;
  return response;
}

void FetchMemory::lend(HeldResponse& response, int64_t bytes) {
  borrowed_ += bytes - std::exchange(response.borrowed_bytes, bytes);
}

}  // namespace pelton::broker
