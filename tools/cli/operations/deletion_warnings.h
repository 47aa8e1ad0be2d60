// Warns of the changes of settings that make brokers delete records, for every command that makes such changes.
#pragma once

#include <string>

#include "pelton/admin.h"
#include "tools/cli/rules/retention_change.h"

namespace pelton::cli {

// Both functions must be called before the changes are made. The first returns the warnings by the names of their
// settings.
SettingValues deletion_warnings(client::Admin& admin, const client::ConfigResource& resource,
                                const client::ConfigChanges& changes);
// Returns a sentence such as "This deletes about 5 of the 9 records of topic orders.", or nothing if no existing record
// is affected. It takes a few requests for each topic, so it is meant for a user at a terminal.
std::string deletion_estimate(client::Admin& admin, const client::ConfigResource& resource,
                              const client::ConfigChanges& changes);

}  // namespace pelton::cli
