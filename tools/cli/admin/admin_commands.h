// The commands for topics, groups, settings, features and transactions.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command topic_list_command();
Command topic_create_command();
Command topic_describe_command();
Command topic_add_partitions_command();
Command topic_delete_records_command();
Command topic_delete_command();
Command group_list_command();
Command group_describe_command();
Command group_delete_offsets_command();
Command group_delete_command();
Command group_reset_offsets_command();
Command config_get_command();
Command config_set_command();
Command feature_list_command();
Command feature_upgrade_command();
Command feature_downgrade_command();
Command transaction_list_command();
Command transaction_describe_command();
Command transaction_producers_command();
Command transaction_find_hanging_command();
Command transaction_abort_command();

}  // namespace pelton::cli
