// ScramUsers: the SCRAM credentials of all users.
//
// CatalogReplay changes its own copy. The copy in a snapshot never changes, and any thread may read it.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "broker/core/metadata/persistent_map.h"
#include "proto/sasl/scram_crypto.h"

namespace pelton::proto {
struct UserScramCredentialRecord;
struct RemoveUserScramCredentialRecord;
}  // namespace pelton::proto

namespace pelton::broker {

class ScramUsers {
 public:
  // Requests cannot add more users to one mechanism. A metadata log that already has more is loaded whole.
  static constexpr size_t kMaxUsers = 20'000;

  // Copies of the store share the credentials.
  using ByUser = PersistentMap<std::string, std::shared_ptr<const proto::sasl::ScramCredential>>;

  // Records of an unknown mechanism are ignored.
  void apply(const proto::UserScramCredentialRecord& record);
  void apply(const proto::RemoveUserScramCredentialRecord& record);

  [[nodiscard]] const ByUser& of(proto::sasl::ScramHash hash) const {
    return hash == proto::sasl::ScramHash::kSha256 ? sha256_ : sha512_;
  }
  // Returns null if the user has no credential for this mechanism.
  [[nodiscard]] const proto::sasl::ScramCredential* find(proto::sasl::ScramHash hash, std::string_view user) const;

 private:
  ByUser& writable(proto::sasl::ScramHash hash) { return hash == proto::sasl::ScramHash::kSha256 ? sha256_ : sha512_; }

  ByUser sha256_;
  ByUser sha512_;
};

}  // namespace pelton::broker
