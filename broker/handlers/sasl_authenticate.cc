#include "broker/handlers/handlers.h"
#include "broker/request/request.h"
namespace pelton::broker::sasl_authenticate_api {
void handle(BrokerShard&, Request& request) { request.close_connection("PLACEHOLDER"); }
}
