#include "broker/server/crash/signal_stacks.h"

#include <dlfcn.h>
#include <pthread.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <memory>
#include <new>

namespace pelton::broker {
namespace {

// It holds the handler and two nested signals. With AMX, the kernel saves 12 KiB of registers for each signal.
using SignalStack = std::array<std::byte, 64 * 1024>;

void prepare_for_faults(SignalStack& memory) {
  const stack_t stack{.ss_sp = memory.data(), .ss_flags = 0, .ss_size = memory.size()};
  sigaltstack(&stack, nullptr);
  sigset_t faults;
  sigemptyset(&faults);
  for (const int signal : kFaultSignals) sigaddset(&faults, signal);
  pthread_sigmask(SIG_UNBLOCK, &faults, nullptr);
}

// It lies at the start of the thread's own stack, so it needs no mapping, and no memory until it is used.
class ThreadSignalStack {
 public:
  ThreadSignalStack() { prepare_for_faults(memory_); }
  ~ThreadSignalStack() {
    const stack_t none{.ss_sp = nullptr, .ss_flags = SS_DISABLE, .ss_size = 0};
    sigaltstack(&none, nullptr);
  }
  ThreadSignalStack(const ThreadSignalStack&) = delete;
  ThreadSignalStack& operator=(const ThreadSignalStack&) = delete;

 private:
  SignalStack memory_;
};

struct ThreadStart {
  void* (*body)(void*);
  void* argument;
};

void* run_with_signal_stack(void* owned_start) {
  const ThreadStart start = *std::unique_ptr<ThreadStart>(static_cast<ThreadStart*>(owned_start));
  ThreadSignalStack stack;
  return start.body(start.argument);
}

// Without attributes, the size comes from `ulimit -s`.
bool has_room_for_signal_stack(const pthread_attr_t* attributes) {
  pthread_attr_t defaults;
  pthread_attr_init(&defaults);
  size_t bytes = 0;
  pthread_attr_getstacksize(attributes != nullptr ? attributes : &defaults, &bytes);
  pthread_attr_destroy(&defaults);
  return bytes >= 8 * sizeof(SignalStack);
}

int create_thread(pthread_t* thread, const pthread_attr_t* attributes, ThreadStart start) {
  static const auto create = reinterpret_cast<decltype(&pthread_create)>(dlsym(RTLD_NEXT, "pthread_create"));
  if (!has_room_for_signal_stack(attributes)) return create(thread, attributes, start.body, start.argument);
  auto* owned_start = new (std::nothrow) ThreadStart(start);
  if (owned_start == nullptr) return EAGAIN;
  const int error = create(thread, attributes, &run_with_signal_stack, owned_start);
  if (error != 0) delete owned_start;
  return error;
}

}  // namespace

void prepare_main_thread_for_faults() {
  static SignalStack memory;
  prepare_for_faults(memory);
}

}  // namespace pelton::broker

extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*body)(void*),
                              void* argument) noexcept {
  return pelton::broker::create_thread(thread, attributes, {body, argument});
}
