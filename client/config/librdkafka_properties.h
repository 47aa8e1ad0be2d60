// Translates librdkafka's property names and values into those that the readers of the configuration ask for.
#pragma once

#include <string_view>

#include "client/config/property_reader.h"

namespace pelton::client::detail {

// Returns the name that this library uses for a property. For most properties, that is `name` itself.
std::string_view canonical_name(std::string_view name);

// Returns whether the translation knows the name.
bool is_librdkafka_property(std::string_view name);

// Replaces librdkafka's names, and converts their units. A program that merges properties from several sources applies
// this step to each source, so that a setting overrides another whichever name it uses.
void rename_librdkafka_properties(PropertyReader& reader);

// Renames the properties, translates the values, and rejects what the library cannot do. It must precede all reads.
void translate_librdkafka_properties(PropertyReader& reader, bool is_producer);

}  // namespace pelton::client::detail
