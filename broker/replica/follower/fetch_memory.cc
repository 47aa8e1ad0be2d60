#include "broker/replica/follower/fetch_memory.h"

#include <algorithm>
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

void FetchMemory::watch(DiskDeadline& operation, const storage::LogDir* disk, bool commits_wait, uint64_t now_ns) {
  operation.hung_ns = now_ns + (commits_wait ? kHungNs : kHungInBackgroundNs);
  watched_[disk][commits_wait ? 1 : 0].push_back(operation);
}

bool FetchMemory::is_hung(const storage::LogDir* disk, uint64_t now_ns) const {
  const auto found = watched_.find(disk);
  const auto is_late = [&](const auto& list) { return !list.empty() && list.front().hung_ns < now_ns; };
  return found != watched_.end() && std::ranges::any_of(found->second, is_late);
}

bool FetchMemory::has_hung_disk(uint64_t now_ns) const {
  return std::ranges::any_of(watched_, [&](const auto& each) { return is_hung(each.first, now_ns); });
}

}  // namespace pelton::broker
