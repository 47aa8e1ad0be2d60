#include "broker/metadata/client_quotas.h"
namespace pelton::broker {
void ClientQuotas::apply(const proto::ClientQuotaRecord&) {}  // PLACEHOLDER
}
