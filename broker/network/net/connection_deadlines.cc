#include "broker/network/net/connection_deadlines.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// A request that has grown by this much when its deadline passes gets another deadline.
constexpr uint64_t kProgressBytes = 1024 * 1024;

}  // namespace

ConnectionDeadlines::ConnectionDeadlines(Connection& connection, BrokerShard& here, FrameReader& reader,
                                         const ResponseQueue& responses, bool has_request)
    : connection_(connection),
      here_(here),
      reader_(reader),
      responses_(responses),
      idle_timer_(Timer::bind<&ConnectionDeadlines::on_idle_timer>(this)),
      receive_timer_(Timer::bind<&ConnectionDeadlines::on_receive_timer>(this)),
      has_request_(has_request) {}

void ConnectionDeadlines::start() {
  started_ns_ = last_active_ns_ = here_.shard.loop().now_ns();
  const int64_t idle_ms = here_.config.connections_max_idle_ms;
  if (idle_ms > 0) here_.shard.loop().timers().start(idle_timer_, started_ns_ + ns_of_ms(idle_ms));
  if (!has_request_) start_receive_timer();
}

void ConnectionDeadlines::on_activity() { last_active_ns_ = here_.shard.loop().now_ns(); }

void ConnectionDeadlines::on_frame() {
  on_activity();
  has_request_ = true;
  if (receive_timer_.active()) here_.shard.loop().timers().cancel(receive_timer_);
}

void ConnectionDeadlines::on_part_of_frame() {
  on_activity();
  if (has_request_ && !receive_timer_.active()) start_receive_timer();
}

void ConnectionDeadlines::on_unmuted() {
  on_activity();
  if (receive_timer_.active()) start_receive_timer();
}

void ConnectionDeadlines::close_within(uint64_t time_ns) {
  Loop& loop = here_.shard.loop();
  closing_ = true;
  loop.timers().start(idle_timer_, loop.now_ns() + time_ns);
}

void ConnectionDeadlines::cancel() {
  for (Timer* timer : {&idle_timer_, &receive_timer_}) here_.shard.loop().timers().cancel(*timer);
}

void ConnectionDeadlines::start_receive_timer() {
  const int32_t ms = has_request_ ? here_.config.request_receive_timeout_ms : here_.config.connection_setup_timeout_ms;
  if (ms <= 0) return;
  received_at_timer_start_ = reader_.bytes_received();
  reader_.forget_wait();
  here_.start_timer(receive_timer_, ns_of_ms(ms));
}

void ConnectionDeadlines::on_receive_timer() {
  if (connection_.ends()) return;
  const uint64_t received = reader_.bytes_received() - received_at_timer_start_;
  // The request waited for memory the whole time, and other requests may be waiting for the memory that it holds.
  if (!reader_.paused() && reader_.waits_for_buffer() && reader_.mid_frame() && received == 0) {
    return connection_.close(CloseReason::kMemory,
                             "no memory became available for the rest of a large request (queued.max.request.bytes)");
  }
  const bool delayed_by_broker = reader_.paused() || reader_.waits_for_buffer() || reader_.has_waited();
  if (delayed_by_broker || received >= kProgressBytes) return start_receive_timer();
  if (!has_request_) return connection_.close(CloseReason::kSetupTimeout);
  connection_.close(CloseReason::kReceiveTimeout, "timed out receiving a request (pelton.request.receive.timeout.ms)");
}

void ConnectionDeadlines::on_idle_timer() {
  if (closing_) return connection_.close(CloseReason::kClient);
  Loop& loop = here_.shard.loop();
  // A client that reads a large response slowly is not idle. A client that reads nothing is.
  const uint64_t sent = responses_.sent_bytes();
  if (std::exchange(sent_at_idle_timer_, sent) != sent && responses_.sending() > 0) on_activity();
  // A muted connection is not read, so only the kernel knows whether its client has left.
  if (connection_.is_muted() && !connection_.peer_has_finished()) on_activity();
  const uint64_t until_ns = last_active_ns_ + ns_of_ms(here_.config.connections_max_idle_ms);
  if (until_ns > loop.now_ns() || responses_.in_flight() > 0) {
    return loop.timers().start(idle_timer_, std::max(until_ns, loop.now_ns() + ns_of_ms(1'000)));
  }
  connection_.close(CloseReason::kIdle);
}

}  // namespace pelton::broker
