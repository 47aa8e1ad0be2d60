// The commands that inspect and operate a cluster: the families cluster, broker and partition.
#pragma once

#include <vector>

#include "tools/cli/base/command.h"

namespace pelton::cli {

inline constexpr Option kWaitOption{"--wait", "SECONDS", "Repeat the check for this long, until it succeeds."};
inline constexpr Option kJsonReportOption{"--json", "", "Print a JSON object."};

Command cluster_status_command();
Command cluster_load_command();
Command broker_caught_up_command();
Command broker_can_stop_command();
Command broker_is_empty_command();
Command broker_unregister_command();
Command broker_log_dirs_command();
Command cluster_rebalance_command();
Command broker_demote_command();
Command broker_drain_command();
Command partition_reassign_command();
Command partition_elect_command();
Command partition_hand_over_command();
Command partition_accept_loss_command();

inline std::vector<Command> cluster_commands() {
  return {cluster_status_command(),      cluster_load_command(),         cluster_rebalance_command(),
          broker_caught_up_command(),    broker_can_stop_command(),      broker_is_empty_command(),
          broker_demote_command(),       broker_drain_command(),         broker_unregister_command(),
          broker_log_dirs_command(),     partition_reassign_command(),   partition_elect_command(),
          partition_hand_over_command(), partition_accept_loss_command()};
}

}  // namespace pelton::cli
