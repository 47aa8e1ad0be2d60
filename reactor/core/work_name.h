// Names the methods that an event loop runs, so that a stall can be attributed to one of them.
//
// The function that a completion, timer or message stores returns the name after it has called its method. The name
// therefore takes no room in the object.
#pragma once

#include <string_view>

namespace pelton {

// A literal that contains the name of a method. Use readable_name() to display it.
using WorkName = const char*;

template <auto Method>
constexpr WorkName work_name() {
  return __PRETTY_FUNCTION__;
}

// Returns the class and the method, such as "Connection::flush". Any other literal is returned as it is.
std::string_view readable_name(WorkName name);

}  // namespace pelton
