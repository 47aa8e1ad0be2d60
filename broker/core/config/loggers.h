// The process's loggers as resources of type BROKER_LOGGER: "root", "kafka.request.logger" (request_log.h) and
// "kafka.authorizer.logger" (audit.h). Their levels are changed at once and not persisted, as in Apache Kafka.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/core/common/notices.h"
#include "broker/core/config/config_fault.h"
#include "broker/core/config/describe.h"

namespace pelton::broker {

inline constexpr std::string_view kAuditLogger = "kafka.authorizer.logger";

// Returns whether the audit log has lines of this level. Any thread may call it.
bool audit_enabled(LogLevel level);

DescribedConfigs describe_loggers();

// Whether one alteration of IncrementalAlterConfigs can be made.
ConfigFault check_logger_change(std::string_view logger, int8_t operation,
                                std::optional<std::string_view> level);
// Makes one that was checked, and tells of root's. To delete a level is to go back to what it was at the start,
// whatever value comes along.
void change_logger(std::string_view logger, int8_t operation, std::optional<std::string_view> level,
                   RepeatedNotice& told);

}  // namespace pelton::broker
