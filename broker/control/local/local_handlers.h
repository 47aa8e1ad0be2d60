// The handlers of the admin APIs that a single node serves itself and a member of a cluster forwards.
//
// Each has its own namespace, because the folder is compiled as one unit.
#pragma once

#include "broker/control/controller/planner.h"

namespace pelton::broker {

using LocalHandler = void(BrokerShard& here, ChangePlanner& planner, Request& request);

// clang-format off
namespace alter_client_quotas_api { LocalHandler handle; }
namespace alter_partition_reassignments_api { LocalHandler handle; }
namespace alter_user_scram_credentials_api { LocalHandler handle; }
namespace create_acls_api { LocalHandler handle; }
namespace create_partitions_api { LocalHandler handle; }
namespace create_topics_api { LocalHandler handle; }
namespace delete_acls_api { LocalHandler handle; }
namespace delete_topics_api { LocalHandler handle; }
namespace describe_quorum_api { LocalHandler handle; }
namespace elect_leaders_api { LocalHandler handle; }
namespace list_partition_reassignments_api { LocalHandler handle; }
namespace token_changes_api { LocalHandler create, renew, expire; }
namespace update_features_api { LocalHandler handle; }
// clang-format on

}  // namespace pelton::broker
