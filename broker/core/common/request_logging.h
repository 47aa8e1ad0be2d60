// The process-wide switch of the request log. It is on while the logger kafka.request.logger is at DEBUG or TRACE.
//
// Both functions may be called from any thread.
#pragma once

#include <atomic>

namespace pelton::broker {

namespace detail {
inline std::atomic<bool> request_logging{false};
}

inline bool logs_requests() { return detail::request_logging.load(std::memory_order_relaxed); }
inline void set_logs_requests(bool on) { detail::request_logging.store(on, std::memory_order_relaxed); }

}  // namespace pelton::broker
