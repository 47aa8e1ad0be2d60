#include "broker/quota/connection_quota.h"
namespace pelton::broker::quota {  // PLACEHOLDER
void ConnectionQuota::before_handler(BrokerShard&, Request&) {}
void ConnectionQuota::after_handler(BrokerShard&, uint64_t) {}
void ConnectionQuota::on_response(BrokerShard&, const Request&) {}
}
