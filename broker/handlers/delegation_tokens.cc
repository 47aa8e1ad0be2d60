#include "broker/handlers/handlers.h"
#include "broker/request/request.h"
namespace pelton::broker::create_delegation_token_api {
void handle(BrokerShard&, Request& request) { request.close_connection("PLACEHOLDER"); }
}
namespace pelton::broker::describe_delegation_token_api {
void handle(BrokerShard&, Request& request) { request.close_connection("PLACEHOLDER"); }
}
namespace pelton::broker::expire_delegation_token_api {
void handle(BrokerShard&, Request& request) { request.close_connection("PLACEHOLDER"); }
}
namespace pelton::broker::renew_delegation_token_api {
void handle(BrokerShard&, Request& request) { request.close_connection("PLACEHOLDER"); }
}
