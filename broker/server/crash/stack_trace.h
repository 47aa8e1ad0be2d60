// Unwinds the stack in a signal handler, without a lock or an allocation.
//
// Frame pointers would not do, because glibc has none. libgcc's unwinder finds its tables with _dl_find_object, which
// takes no lock. If it was built for glibc 2.34 or older, as in the tarball, it calls dl_iterate_phdr, which takes the
// loader's lock. stack_trace.cc therefore replaces that function with one that omits the lock while it unwinds.
#pragma once

#include <ucontext.h>

#include <csignal>
#include <string>

#include "broker/server/crash/crash_report.h"

namespace pelton::broker {

// Does the initialization that needs locks. Call it once, before add_stack_trace().
void prepare_stack_traces();

// Returns the program's GNU build ID in hexadecimal, or "unknown". It allocates.
std::string program_build_id();

// Adds a line such as "  #0 pelton+0x1a2b" for each frame of the code that the signal interrupted. An address is
// relative to its file, and lies within the call. A damaged stack can cause a fault, which the caller must handle.
// The function may change the registers in `context`.
void add_stack_trace(CrashReport& report, const siginfo_t& signal, ucontext_t& context);

}  // namespace pelton::broker
