// Finds settings of the host that add latency, for `pelton --check-config --brief`. It only reads /sys and /proc.
#pragma once

#include <filesystem>
#include <string_view>

#include "broker/server/service/check_report.h"

namespace pelton::broker {

// Covers swap, and the power management of the cores in this process's affinity mask.
void advise_on_host(const CheckReport& report);

// Covers the block device that holds `path`.
void advise_on_disk(std::string_view subject, const std::filesystem::path& path, const CheckReport& report);

}  // namespace pelton::broker
