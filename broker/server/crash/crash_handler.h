// Reports a fatal signal, a failed check or an uncaught exception on standard error, and then ends the process with
// that signal. See docs/design/lifecycle.md#crashes.
//
// This folder replaces two functions of glibc, so only the broker's program links it, and not with a sanitizer.
#pragma once

namespace pelton::broker {

// Call it once, on the main thread, before any other thread starts. `version` must stay valid.
void install_crash_handler(const char* version);

}  // namespace pelton::broker
