#include "broker/network/peer/name_watch.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// This is longer than the default wait of a fetch, so a healthy connection is rarely silent for a whole interval.
constexpr int64_t kSilenceIntervalMs = 1'000;
constexpr int64_t kRoutineLookupMs = 30'000;

bool is_host_name(const std::string& host) {
  return !host.contains(':') && host.find_first_not_of("0123456789.") != std::string::npos;
}

}  // namespace

NameWatch::NameWatch(Loop& loop, const uint64_t& received_bytes, Hooks hooks)
    : loop_(loop), received_bytes_(received_bytes), hooks_(std::move(hooks)) {}

void NameWatch::start(const std::string& host) {
  stop();
  if (!is_host_name(host)) return;
  host_ = host;
  look_up();
  note_use();
}

void NameWatch::note_use() {
  if (host_.empty() || interval_.active()) return;
  interval_start_bytes_ = received_bytes_;
  loop_.timers().start(interval_, loop_.now_ns() + ns_of_ms(kSilenceIntervalMs));
}

void NameWatch::stop() {
  host_.clear();
  addresses_.clear();
  silent_ = moved_ = false;
  loop_.timers().cancel(interval_);
  if (!idle()) loop_.io().cancel_resolve(lookup_);
}

void NameWatch::on_interval() {
  const bool waiting = hooks_.waiting();
  silent_ = waiting && received_bytes_ == interval_start_bytes_;
  if (silent_ || loop_.now_ns() >= last_lookup_ns_ + ns_of_ms(kRoutineLookupMs)) look_up();
  if (waiting) note_use();
}

void NameWatch::look_up() {
  if (!idle()) return;
  last_lookup_ns_ = loop_.now_ns();
  lookup_.host = host_;
  loop_.io().resolve(lookup_);
}

void NameWatch::on_resolved(int32_t result) {
  if (host_.empty()) return;
  // This lookup began before the last start().
  if (result == -ECANCELED || lookup_.host != host_) return look_up();
  if (result < 0 || lookup_.addresses.empty()) return;
  if (addresses_.empty()) addresses_ = lookup_.addresses;
  moved_ = std::ranges::find_first_of(addresses_, lookup_.addresses) == addresses_.end();
  if (moved_ && silent_ && received_bytes_ == interval_start_bytes_) hooks_.stranded();
}

}  // namespace pelton::broker
