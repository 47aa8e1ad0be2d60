// ClientQuotas: the quotas that are configured for users, client ids and addresses.
//
// CatalogReplay changes its own copy. The copy in a snapshot never changes, and any thread may read it.
#pragma once

namespace pelton::proto {
struct ClientQuotaRecord;
}  // namespace pelton::proto

namespace pelton::broker {

class ClientQuotas {
 public:
  void apply(const proto::ClientQuotaRecord& record);
};

}  // namespace pelton::broker
