// Decides whether the topic that a share group names may receive its dead letters. The function is pure.
#pragma once

#include <string_view>

#include "broker/core/metadata/snapshot.h"

namespace pelton::broker::share {

// The broker writes with its own permissions, so a topic has to opt in with this config.
inline constexpr std::string_view kDeadLetterTopicConfig = "errors.deadletterqueue.group.enable";

// Returns why the topic is not usable, or nothing if it is usable or may be created.
std::string_view check_dead_letter_topic(const CatalogSnapshot& catalog, std::string_view name);

}  // namespace pelton::broker::share
