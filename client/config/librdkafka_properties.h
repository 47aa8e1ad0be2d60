// Translates librdkafka's property names and values into those that the readers of the configuration ask for.
#pragma once

#include <cstdint>
#include <string_view>

#include "client/config/property_reader.h"

namespace pelton::client::detail {

// This entry, which is librdkafka's own default, marks properties as librdkafka's after their names are replaced.
inline constexpr const char* kOriginProperty = "client.software.name";
inline constexpr const char* kLibrdkafkaOrigin = "librdkafka";

// Returns whether the properties have a name or a value that only librdkafka uses, and no Java class.
bool is_written_for_librdkafka(const Properties::Map& entries);

// Removes the empty values that mean "not set", and replaces the values whose meaning depends on the origin.
Properties resolve_librdkafka_meanings(Properties::Map entries);

// Returns the name that this library uses for a property. For most properties, that is `name` itself.
std::string_view canonical_name(std::string_view name);

// Returns whether the translation knows the name.
bool is_librdkafka_property(std::string_view name);

// Replaces librdkafka's names, and converts their units. A program that merges properties from several sources applies
// this step to each source, so that a setting overrides another whichever name it uses.
void rename_librdkafka_properties(PropertyReader& reader);

// Renames the properties, translates the values, and rejects what the library cannot do. It must precede all reads.
void translate_librdkafka_properties(PropertyReader& reader, bool is_producer);

// Names the lines that restore librdkafka's defaults, if the properties are librdkafka's and results would differ.
void warn_of_librdkafka_defaults(const PropertyReader& reader, bool is_producer);

// Returns message.max.bytes, or 0. In librdkafka, it also raises the limits of a consumer.
int64_t read_largest_record_bytes(PropertyReader& reader);

}  // namespace pelton::client::detail
