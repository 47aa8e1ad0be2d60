#include "broker/handlers/handlers.h"
#include "broker/request/request.h"
namespace pelton::broker::alter_user_scram_credentials_api {
void handle(BrokerShard&, Request& request) { request.close_connection("PLACEHOLDER"); }
}
