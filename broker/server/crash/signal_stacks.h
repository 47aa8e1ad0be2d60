// Lets every thread run the crash handler, even after a stack overflow.
//
// Threads also start in libraries, so signal_stacks.cc replaces pthread_create. A new thread gets an alternate signal
// stack, and unblocks the signals of faults, with which the kernel would otherwise end the process without the handler.
#pragma once

#include <array>
#include <csignal>

namespace pelton::broker {

// A thread causes these signals by an error of its own.
inline constexpr std::array kFaultSignals = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGSYS, SIGABRT};

// Prepares the one thread that pthread_create has not started.
void prepare_main_thread_for_faults();

}  // namespace pelton::broker
