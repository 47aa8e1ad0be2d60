// ClientQuotas: the quotas that are configured for users, client ids and addresses.
//
// CatalogReplay changes its own copy. The copy in a snapshot never changes, and any thread may read it.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/core/metadata/persistent_map.h"

namespace pelton::proto {
struct ClientQuotaRecord;
}  // namespace pelton::proto

namespace pelton::broker {

enum class QuotaType : uint8_t { kProduce, kFetch, kRequestTime, kMutations, kConnections };
inline constexpr size_t kQuotaTypes = 5;
// The types before kConnections apply to users and client ids.
inline constexpr size_t kClientQuotaTypes = 4;

// Converts between a type and its configuration key, such as "producer_byte_rate".
std::string_view name(QuotaType type);
std::optional<QuotaType> find_quota_type(std::string_view key);

enum class QuotaScope : uint8_t { kAbsent, kDefault, kNamed };

// The subject of a quota. Its names are views in a QuotaEntity, and are owned inside the store.
template <class Text>
struct BasicQuotaEntity {
  struct Part {
    QuotaScope scope = QuotaScope::kAbsent;
    Text name;
    auto operator<=>(const Part&) const = default;
  };
  Part user;
  Part client_id;
  Part ip;
  auto operator<=>(const BasicQuotaEntity&) const = default;
};
using QuotaEntity = BasicQuotaEntity<std::string_view>;
using StoredQuotaEntity = BasicQuotaEntity<std::string>;

struct QuotaEntityType {
  std::string_view name;
  QuotaEntity::Part QuotaEntity::* part;
};
inline constexpr std::array<QuotaEntityType, 3> kQuotaEntityTypes = {
    {{"client-id", &QuotaEntity::client_id}, {"user", &QuotaEntity::user}, {"ip", &QuotaEntity::ip}}};

// Sets one part as the protocol gives it, where no name means the default. Returns false for an unknown type.
bool set_part(QuotaEntity& entity, std::string_view type, std::optional<std::string_view> part_name);
QuotaEntity view_of(const StoredQuotaEntity& entity);
size_t name_bytes(const QuotaEntity& entity);

using QuotaValues = std::array<std::optional<double>, kQuotaTypes>;

class ClientQuotas {
 public:
  // AlterClientQuotas adds no entity beyond these limits. Replay accepts whatever the metadata log holds.
  static constexpr size_t kMaxEntities = 20'000;
  static constexpr size_t kMaxNameBytes = size_t{4} << 20;

  // Records with an unknown entity type or key are ignored.
  void apply(const proto::ClientQuotaRecord& record);

  struct Match {
    double rate;
    QuotaScope user;
    QuotaScope client_id;
  };
  // Returns the most specific quota of the type, in Apache Kafka's order of precedence.
  [[nodiscard]] std::optional<Match> match(QuotaType type, std::string_view user, std::string_view client_id) const;
  // Returns null if the entity has no quota.
  [[nodiscard]] const QuotaValues* find(const QuotaEntity& entity) const;

  struct Order {
    bool operator()(const auto& a, const auto& b) const { return view(a) < view(b); }
    static QuotaEntity view(const StoredQuotaEntity& entity) { return view_of(entity); }
    static QuotaEntity view(const QuotaEntity& entity) { return entity; }
  };
  using Entities = PersistentMap<StoredQuotaEntity, QuotaValues, Order>;
  [[nodiscard]] const Entities& entities() const { return entities_; }
  [[nodiscard]] size_t total_name_bytes() const { return name_bytes_; }

  // Returns whether any user or client id has a quota.
  [[nodiscard]] bool limits_clients() const { return client_entities_ > 0; }
  // These are hashes of the changes for users and client ids, and for addresses. A reader compares them instead of
  // holding on to an old copy. A count would repeat when a fetched metadata snapshot is replayed into a new store.
  [[nodiscard]] uint64_t version() const { return version_; }
  [[nodiscard]] uint64_t address_version() const { return address_version_; }

 private:
  Entities entities_;
  size_t name_bytes_ = 0;
  size_t client_entities_ = 0;
  uint64_t version_ = 0;
  uint64_t address_version_ = 0;
};

}  // namespace pelton::broker
