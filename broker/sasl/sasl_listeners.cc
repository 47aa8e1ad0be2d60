#include "broker/sasl/sasl_listeners.h"
namespace pelton::broker::sasl {  // PLACEHOLDER
std::shared_ptr<const ListenerSasl> find_listener_sasl(BrokerShard&, std::string_view) { return nullptr; }
}
