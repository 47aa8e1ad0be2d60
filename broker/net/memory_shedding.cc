#include "broker/net/memory_shedding.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "broker/net/stall.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kScanIntervalNs = 250'000'000;
// One scan frees about 1/4 of a budget. The next scan continues only if that was not enough.
constexpr size_t kScansPerBudget = 4;

}  // namespace

void MemoryShedding::on_shortage() {
  if (!timer_.active()) loop_.timers().start(timer_, loop_.now_ns() + kScanIntervalNs);
}

void MemoryShedding::on_rejected_request() {
  retry_expected_until_ns_ = loop_.now_ns() + 2 * kTransferPatienceNs;
  on_shortage();
}

void MemoryShedding::scan() {
  const bool frames_short = std::ranges::any_of(connections_, &Connection::waits_for_buffer);
  const bool requests_short = requests_.is_short() || (loop_.now_ns() < retry_expected_until_ns_ &&
                                                       requests_.used_bytes() > requests_.limit_bytes() / 2);
  if (frames_short) close_stalled(&Connection::held_frame_bytes, frames_.limit_bytes() / kScansPerBudget);
  if (requests_short) close_stalled(&Connection::held_response_bytes, requests_.limit_bytes() / kScansPerBudget);
  if (frames_short || requests_short) on_shortage();
}

void MemoryShedding::close_stalled(HeldBytes held_bytes, size_t bytes_to_free) {
  using Holder = std::pair<size_t, Connection*>;
  std::vector<Holder> stalled;
  for (Connection& connection : connections_) {
    const size_t bytes = (connection.*held_bytes)();
    if (bytes > 0 && connection.sample_stall()) stalled.emplace_back(bytes, &connection);
  }
  std::ranges::stable_sort(stalled, std::greater{}, &Holder::first);
  size_t freed = 0;
  for (const auto& [bytes, connection] : stalled) {
    connection->close(CloseReason::kMemory,
                      "the client stopped sending a request or reading a response, and other clients need the memory "
                      "that it holds; if the client is only slow, raise queued.max.request.bytes");
    freed += bytes;
    if (freed >= bytes_to_free) return;
  }
}

}  // namespace pelton::broker
