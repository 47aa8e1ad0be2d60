// Finds text in a value that a shell or a template engine should have replaced. Neither Pelton nor Apache Kafka expands
// it, so it would be used literally. The functions are pure.
#pragma once

#include <string_view>

namespace pelton::broker {

// Returns the first ${X}, $(X), $X, {{ x }}, {% x %}, %X%, @X@ or <x> in the value, or an empty view.
std::string_view find_placeholder(std::string_view value);

// Also finds a leading ~, enclosing quotes and a trailing comment, all of which would become part of a file name.
std::string_view find_path_placeholder(std::string_view path);

}  // namespace pelton::broker
