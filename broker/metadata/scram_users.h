// ScramUsers: the SCRAM credentials of all users.
//
// CatalogReplay changes its own copy. The copy in a snapshot never changes, and any thread may read it.
#pragma once

namespace pelton::proto {
struct UserScramCredentialRecord;
struct RemoveUserScramCredentialRecord;
}  // namespace pelton::proto

namespace pelton::broker {

class ScramUsers {
 public:
  void apply(const proto::UserScramCredentialRecord& record);
  void apply(const proto::RemoveUserScramCredentialRecord& record);
};

}  // namespace pelton::broker
