// KeptRecords: what the metadata log says of quotas, users, tokens, access control and controllers. It is
// kept as it came, so that a snapshot file does not lose it. The stores of the catalog hold the decoded form.
//
// Owner: CatalogReplay.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/persistent_map.h"
#include "reactor/base/bytes.h"

namespace pelton::proto {
struct AccessControlEntryRecord;
struct ClientQuotaRecord;
struct DelegationTokenRecord;
struct RegisterControllerRecord;
struct RemoveAccessControlEntryRecord;
struct RemoveDelegationTokenRecord;
struct RemoveUserScramCredentialRecord;
struct UnregisterControllerRecord;
struct UserScramCredentialRecord;
struct ZkMigrationStateRecord;
}  // namespace pelton::proto

namespace pelton::broker {

class KeptRecords {
 public:
  using Key = std::pair<int16_t, std::string>;  // record type, whose it is
  using Records = PersistentMap<Key, std::vector<uint8_t>>;

  // `value`: the record, frame included. A later one of the same thing takes the place of the earlier.
  void apply(const proto::AccessControlEntryRecord& record, Bytes value);
  void apply(const proto::ClientQuotaRecord& record, Bytes value);
  void apply(const proto::DelegationTokenRecord& record, Bytes value);
  void apply(const proto::RegisterControllerRecord& record, Bytes value);
  void apply(const proto::UserScramCredentialRecord& record, Bytes value);
  void apply(const proto::ZkMigrationStateRecord& record, Bytes value);
  void apply(const proto::RemoveAccessControlEntryRecord& record, Bytes);
  void apply(const proto::RemoveDelegationTokenRecord& record, Bytes);
  void apply(const proto::RemoveUserScramCredentialRecord& record, Bytes);
  void apply(const proto::UnregisterControllerRecord& record, Bytes);

  // Returns the records of one type, with their frames.
  std::vector<Bytes> values(int16_t type) const;
  // The records of one type are adjacent.
  const Records& all() const { return records_; }

 private:
  void keep(Key key, Bytes value);

  Records records_;
};

}  // namespace pelton::broker
