// producer_driver MODE --topic T [--option value]... [property=value]...
#include <csignal>
#include <filesystem>
#include <iterator>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/client/producer/driver.h"

namespace pelton::client::test {
namespace {

// Each entry holds a signal's handler, its flags, and whether the calling thread blocks it.
using SignalState = std::vector<std::tuple<void (*)(int), int, int>>;

SignalState signal_state() {
  sigset_t blocked;
  ::pthread_sigmask(SIG_SETMASK, nullptr, &blocked);
  SignalState state;
  for (int number = 1; number < NSIG; ++number) {
    struct sigaction action = {};
    if (::sigaction(number, nullptr, &action) == 0)
      state.emplace_back(action.sa_handler, action.sa_flags, ::sigismember(&blocked, number));
  }
  return state;
}

SignalState initial_signal_state;

}  // namespace

void require_unchanged_signals() {
  require(signal_state() == initial_signal_state, "a signal's disposition or the signal mask has changed");
}

Producer create_producer(const Arguments& arguments, ProducerOptions options) {
  options.log = log_to_stderr;
  Producer producer = value_of(Producer::create(arguments.properties(), std::move(options)));
  require_unchanged_signals();
  return producer;
}

std::string numbered_value(int64_t number, size_t size) {
  std::string digits = std::to_string(number);
  return std::string(size > digits.size() ? size - digits.size() : 0, '0') + digits;
}

size_t thread_count() {
  std::filesystem::directory_iterator tasks("/proc/self/task");
  return static_cast<size_t>(std::distance(begin(tasks), end(tasks)));
}

}  // namespace pelton::client::test

int main(int count, char** words) {
  using namespace pelton::client::test;
  const std::map<std::string, void (*)(const Arguments&)> modes = {
      {"send", run_send},     {"stream", run_stream}, {"threadless", run_threadless},     {"callbacks", run_callbacks},
      {"buffer", run_buffer}, {"stress", run_stress}, {"transactions", run_transactions}, {"lines", run_lines}};
  Arguments arguments(count, words);
  require(modes.count(arguments.mode()) != 0, "unknown mode " + arguments.mode());
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  initial_signal_state = signal_state();
  modes.at(arguments.mode())(arguments);
  require_unchanged_signals();
  return 0;
}
