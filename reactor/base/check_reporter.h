// Lets a program report failed checks (check.h) in its own way.
#pragma once

#include <string_view>

namespace pelton {

// It gets the file, the line and the condition on the failing thread. The process aborts if it returns.
using CheckReporter = void (*)(std::string_view failure);

// Call it before any other thread starts. The default is log_fatal().
void set_check_reporter(CheckReporter reporter);

}  // namespace pelton
