// Warns of the changes of settings that make brokers delete records, for every command that makes such changes.
#pragma once

#include <vector>

#include "pelton/admin.h"
#include "tools/cli/rules/retention_change.h"

namespace pelton::cli {

// `entries` describe the resource before the changes, each of which must have its new value. Returns the warnings by
// the names of their settings.
SettingValues deletion_warnings(client::Admin& admin, const client::ConfigResource& resource,
                                const std::vector<client::ConfigEntry>& entries, const client::ConfigChanges& changes);

}  // namespace pelton::cli
