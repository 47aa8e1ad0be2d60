// Reads Strimzi's KafkaTopic resources, alone or in a list as kubectl prints them.
#pragma once

#include <vector>

#include "tools/cli/apply/declared_topic.h"

namespace pelton::cli {

bool is_kubernetes_resource(const YamlNode& document);

// Omits the topics that are invalid, and those that Strimzi's operator would leave alone.
std::vector<DeclaredTopic> read_strimzi_topics(const YamlNode& document, FileFindings& findings);

}  // namespace pelton::cli
