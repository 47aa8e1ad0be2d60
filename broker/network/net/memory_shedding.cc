#include "broker/network/net/memory_shedding.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "broker/network/net/stall.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kScanIntervalNs = 250'000'000;
// One scan frees about 1/4 of a budget. The next scan continues only if that was not enough.
constexpr size_t kScansPerBudget = 4;
// The queue for receive buffers counts as moving each time its requests have received 1/16 of the budget.
constexpr size_t kMovesPerBudget = 16;
constexpr size_t kMaxNegligibleBytes = size_t{256} * 1024;
constexpr const char* kStalledMessage =
    "the client stopped sending a request or reading a response, and other clients need the memory that it holds; if "
    "the client is only slow, raise queued.max.request.bytes";

}  // namespace

void MemoryShedding::on_shortage() {
  if (!timer_.active()) loop_.timers().start(timer_, loop_.now_ns() + kScanIntervalNs);
}

void MemoryShedding::on_rejected_request() {
  retry_expected_until_ns_ = loop_.now_ns() + 2 * kTransferPatienceNs;
  on_shortage();
}

void MemoryShedding::on_buffer_progress(size_t bytes) {
  buffer_progress_bytes_ += bytes;
  if (buffer_progress_bytes_ < frames_.limit_bytes() / kMovesPerBudget) return;
  buffer_progress_bytes_ = 0;
  queue_moved_ns_ = loop_.now_ns();
}

void MemoryShedding::scan() {
  const bool frames_short = std::ranges::any_of(connections_, &Connection::waits_for_buffer);
  const bool requests_short = requests_.is_short() || (loop_.now_ns() < retry_expected_until_ns_ &&
                                                       requests_.used_bytes() > requests_.limit_bytes() / 2);
  const bool permits_short = pool_.holds_contended_permit();
  if (frames_short || permits_short) free_receive_buffers();
  if (frames_short || permits_short || pool_.has_overdraft()) adjust_overdraft(frames_short);
  if (frames_short) pool_.wake_if_limit_grew();
  if (requests_short) free_request_memory();
  if (frames_short || permits_short || requests_short || pool_.has_overdraft()) on_shortage();
}

// A disk that is only slow keeps the queue for buffers moving, so its producers get backpressure and no errors.
void MemoryShedding::adjust_overdraft(bool frames_short) {
  const bool overdue =
      std::ranges::any_of(connections_, [](const Connection& connection) { return connection.held_frames().overdue; });
  if (overdue && pool_.holds_contended_permit()) pool_.replace_permit();
  if (!overdue || pool_.has_plenty()) return pool_.close_overdraft();
  if (frames_short && loop_.now_ns() - queue_moved_ns_ >= kOverdueNs) pool_.open_overdraft();
}

void MemoryShedding::free_receive_buffers() {
  std::vector<Holder> stalled;
  std::vector<Holder> stuck;
  std::vector<Holder> parked;
  size_t parked_bytes = 0;
  for (Connection& connection : connections_) {
    connection.release_answered_frames();
    const HeldFrames held = connection.held_frames();
    const Holder holder{.bytes = held.bytes, .connection = &connection};
    if (holder.bytes == 0) continue;
    if (connection.sample_stall()) {
      stalled.push_back(holder);
    } else if (held.parked) {
      parked.push_back(holder);
      parked_bytes += holder.bytes;
    } else if (const auto since_ns = connection.buffer_wait_start_ns()) {
      const uint64_t stuck_since_ns = std::max({*since_ns, queue_moved_ns_, pool_.last_permit_wait_ns()});
      if (loop_.now_ns() - stuck_since_ns >= kBufferPatienceNs) stuck.push_back(holder);
    }
  }
  if (close_largest(stalled, frames_.limit_bytes(), kStalledMessage)) return;
  if (parked_bytes > frames_.limit_bytes() / 4 * 3) {
    close_largest(parked, frames_.limit_bytes(),
                  "its next request waits for a quota or for earlier responses, and other clients need the receive "
                  "buffer that it holds; raise queued.max.request.bytes");
    return;
  }
  close_largest(stuck, frames_.limit_bytes(),
                "its unfinished request has waited 30 s for a larger receive buffer, and other clients need the one "
                "that it holds; raise queued.max.request.bytes");
}

void MemoryShedding::free_request_memory() {
  std::vector<Holder> holders;
  for (Connection& connection : connections_) {
    const size_t bytes = connection.held_response_bytes();
    if (bytes > 0) holders.push_back({.bytes = bytes, .connection = &connection});
  }
  if (holders.empty()) return;
  // The connections that are spared hold less than a quarter of the budget together.
  const size_t negligible = std::min(requests_.limit_bytes() / 4 / holders.size(), kMaxNegligibleBytes);
  std::erase_if(holders,
                [&](const Holder& holder) { return holder.bytes < negligible || !holder.connection->sample_stall(); });
  close_largest(holders, requests_.limit_bytes(), kStalledMessage);
}

bool MemoryShedding::close_largest(std::vector<Holder>& holders, size_t budget, const char* why) {
  std::ranges::sort(holders, std::greater{}, &Holder::bytes);
  size_t freed = 0;
  for (const Holder& holder : holders) {
    holder.connection->close(CloseReason::kMemory, why);
    freed += holder.bytes;
    if (freed >= budget / kScansPerBudget) break;
  }
  return freed > 0;
}

}  // namespace pelton::broker
