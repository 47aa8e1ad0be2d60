// Compares the configured directories and ids with what is on disk, before anything is created or formatted.
//
// The same configuration text can name different directories: commit 0ab409d ignored some spellings and encodings,
// and Apache Kafka reads every file as ISO 8859-1. Formatting a new directory would then hide the existing data.
//
// Owner: the main thread, at startup. The functions read the disk and change nothing.
#pragma once

#include <string>
#include <vector>

#include "broker/core/config/settings.h"

namespace pelton::broker {

// Takes the cluster id from KAFKA_CLUSTER_ID or KAFKA_KRAFT_CLUSTER_ID, if none is set and all directories are new.
// Earlier releases ignored these variables, so another id on disk gets only a warning.
void adopt_cluster_id_variable(const std::vector<std::string>& environment, Settings& settings,
                               ConfigFindings& findings);

// Reports placeholders in the names of new directories, and data that was stored under another reading of the sources.
void check_stored_data(const ConfigSources& sources, const MergedSettings& merged, ConfigFindings& findings);

}  // namespace pelton::broker
