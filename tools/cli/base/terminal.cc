#include "tools/cli/base/terminal.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>
#include <system_error>

#include "reactor/base/printable.h"

namespace pelton::cli {
namespace {

constexpr size_t kReadBytes = 64 * 1024;

std::atomic<bool> interrupt_received = false;
bool write_hit_closed_pipe = false;

// Returns the events that occurred, or 0 after the timeout or a signal.
int wait_for_events(int descriptor, short events, std::chrono::milliseconds timeout) {
  pollfd request{.fd = descriptor, .events = events, .revents = 0};
  return ::poll(&request, 1, static_cast<int>(timeout.count())) > 0 ? request.revents : 0;
}

}  // namespace

client::Error stream_error(std::string_view action, int code) {
  return {client::ErrorCode::kSystem, fmt::format("cannot {}: {}", action, std::generic_category().message(code))};
}

int write_all(int descriptor, std::string_view text) {
  for (bool first = true; !text.empty(); first = false) {
    // A blocking write to a full pipe would not notice an interrupt that has already arrived.
    if (!first || interrupted()) {
      for (auto waited = kWaitSlice; wait_for_events(descriptor, POLLOUT, kWaitSlice) == 0;) {
        if (interrupted()) waited += kWaitSlice;
        if (waited > kInterruptGrace) return ECANCELED;
      }
    }
    // POLLOUT promises room for only PIPE_BUF bytes.
    const size_t size = interrupted() ? std::min<size_t>(text.size(), PIPE_BUF) : text.size();
    ssize_t written = ::write(descriptor, text.data(), size);
    if (written < 0 && errno != EINTR && errno != EAGAIN) return errno;
    if (written > 0) text.remove_prefix(static_cast<size_t>(written));
  }
  return 0;
}

void catch_interrupts() {
  struct sigaction action{};
  action.sa_handler = [](int) { interrupt_received = true; };
  ::sigaction(SIGTERM, &action, nullptr);
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  // A shell starts background jobs with SIGINT ignored, so that Ctrl-C reaches only the foreground job.
  struct sigaction inherited{};
  ::sigaction(SIGINT, nullptr, &inherited);
  if (inherited.sa_handler != SIG_IGN) ::sigaction(SIGINT, &action, nullptr);
}

bool interrupted() { return interrupt_received.load(std::memory_order_relaxed); }

client::Error print(std::string_view text) {
  int code = write_all(STDOUT_FILENO, text);
  if (code == EPIPE) write_hit_closed_pipe = true;
  return code == 0 || code == EPIPE ? client::Error() : stream_error("write to standard output", code);
}

bool output_closed() {
  // poll(2) reports POLLERR on a pipe without a reader, so "consume | head" ends even if no further record arrives.
  return write_hit_closed_pipe || (wait_for_events(STDOUT_FILENO, 0, {}) & POLLERR) != 0;
}

void print_to_stderr(std::string_view text) { write_all(STDERR_FILENO, text); }

void report(std::string_view message) { print_to_stderr(fmt::format("pelton-cli: {}\n", printable(message))); }

void LineReader::allow_bytes(size_t bytes) { max_line_mib_ = std::max(max_line_mib_, (bytes >> 20) + 1); }

client::Expected<std::optional<std::string_view>> LineReader::next() {
  if (auto line = take_line()) return line;
  stopped_ = interrupted();
  if (stopped_) return std::optional<std::string_view>();
  if (client::Error error = read_more()) return error;
  return take_line();
}

std::optional<std::string_view> LineReader::take_line() {
  size_t end = delimiter_.empty() ? std::string::npos : buffer_.find(delimiter_, scanned_);
  if (end == std::string::npos) {
    end = buffer_.size();
    // The buffer may end with the first bytes of a delimiter.
    scanned_ = end - std::min(end - start_, delimiter_.size());
    if (!end_of_file_ || at_end()) return std::nullopt;
  }
  std::string_view line = std::string_view(buffer_).substr(start_, end - start_);
  start_ = scanned_ = std::min(end + delimiter_.size(), buffer_.size());
  return line;
}

client::Error LineReader::read_more() {
  buffer_.erase(0, start_);
  scanned_ -= start_;
  start_ = 0;
  size_t kept = buffer_.size();
  if (kept > max_line_mib_ << 20) {
    return {client::ErrorCode::kRecordTooLarge,
            fmt::format("{}the input is longer than {} MiB", delimiter_.empty() ? "" : "a line of ", max_line_mib_)};
  }
  if (end_of_file_ || wait_for_events(descriptor_, POLLIN, kWaitSlice) == 0) return {};
  buffer_.resize(kept + kReadBytes);
  ssize_t count = ::read(descriptor_, buffer_.data() + kept, kReadBytes);
  int code = errno;
  buffer_.resize(kept + static_cast<size_t>(std::max<ssize_t>(count, 0)));
  end_of_file_ = count == 0;
  if (count >= 0 || code == EINTR || code == EAGAIN) return {};
  return stream_error(descriptor_ == STDIN_FILENO ? "read standard input" : "read the file", code);
}

}  // namespace pelton::cli
