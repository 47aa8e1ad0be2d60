#include "broker/handlers/handlers.h"
#include "broker/request/request.h"
namespace pelton::broker::alter_client_quotas_api {
void handle(BrokerShard&, Request& request) { request.close_connection("PLACEHOLDER"); }
}
