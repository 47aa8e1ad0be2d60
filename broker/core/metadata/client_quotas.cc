#include "broker/core/metadata/client_quotas.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>

#include "proto/messages/metadata_records.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

constexpr std::array<std::string_view, kQuotaTypes> kQuotaKeys = {"producer_byte_rate", "consumer_byte_rate",
                                                                  "request_percentage", "controller_mutation_rate",
                                                                  "connection_creation_rate"};

StoredQuotaEntity stored_copy(const QuotaEntity& entity) {
  auto copy = [](const QuotaEntity::Part& part) { return StoredQuotaEntity::Part{part.scope, std::string(part.name)}; };
  return {copy(entity.user), copy(entity.client_id), copy(entity.ip)};
}

void advance_quota_version(uint64_t& version, const proto::ClientQuotaRecord& record) {
  for (const auto& part : record.entity) {
    boost::hash_combine(version, part.entity_type);
    boost::hash_combine(version, part.entity_name);
  }
  boost::hash_combine(version, record.key);
  boost::hash_combine(version, record.value);
  boost::hash_combine(version, record.remove);
}

}  // namespace

std::string_view name(QuotaType type) { return kQuotaKeys[static_cast<size_t>(type)]; }

std::optional<QuotaType> find_quota_type(std::string_view key) {
  auto found = std::ranges::find(kQuotaKeys, key);
  if (found == kQuotaKeys.end()) return std::nullopt;
  return static_cast<QuotaType>(found - kQuotaKeys.begin());
}

bool set_part(QuotaEntity& entity, std::string_view type, std::optional<std::string_view> part_name) {
  auto found = std::ranges::find(kQuotaEntityTypes, type, &QuotaEntityType::name);
  if (found == kQuotaEntityTypes.end()) return false;
  entity.*found->part = {part_name ? QuotaScope::kNamed : QuotaScope::kDefault, part_name.value_or("")};
  return true;
}

QuotaEntity view_of(const StoredQuotaEntity& entity) {
  return {{entity.user.scope, entity.user.name},
          {entity.client_id.scope, entity.client_id.name},
          {entity.ip.scope, entity.ip.name}};
}

size_t name_bytes(const QuotaEntity& entity) {
  return entity.user.name.size() + entity.client_id.name.size() + entity.ip.name.size();
}

void ClientQuotas::apply(const proto::ClientQuotaRecord& record) {
  QuotaEntity entity;
  const bool is_known_entity = !record.entity.empty() && std::ranges::all_of(record.entity, [&](const auto& part) {
    return set_part(entity, part.entity_type, part.entity_name);
  });
  auto type = find_quota_type(record.key);
  if (!type || !is_known_entity) {
    if (!record.remove) {
      log_warn("The stored quota {}={} is not enforced, because its {} is unknown", printable(record.key), record.value,
               type ? "entity type" : "name");
    }
    return;
  }

  bool is_client = entity.ip.scope == QuotaScope::kAbsent;
  advance_quota_version(is_client ? version_ : address_version_, record);
  const QuotaValues* found = entities_.find(entity);
  if (found == nullptr) {
    name_bytes_ += name_bytes(entity);
    if (is_client) ++client_entities_;
  }
  QuotaValues values = found == nullptr ? QuotaValues{} : *found;
  values[static_cast<size_t>(*type)] = record.remove ? std::nullopt : std::optional(record.value);
  if (values != QuotaValues{}) return entities_.set(stored_copy(entity), values);
  entities_.erase(stored_copy(entity));
  name_bytes_ -= name_bytes(entity);
  if (is_client) --client_entities_;
}

const QuotaValues* ClientQuotas::find(const QuotaEntity& entity) const { return entities_.find(entity); }

std::optional<ClientQuotas::Match> ClientQuotas::match(QuotaType type, std::string_view user,
                                                       std::string_view client_id) const {
  constexpr std::array kPrecedence = {QuotaScope::kNamed, QuotaScope::kDefault, QuotaScope::kAbsent};
  auto part = [](QuotaScope scope, std::string_view text) {
    return QuotaEntity::Part{scope, scope == QuotaScope::kNamed ? text : ""};
  };
  for (QuotaScope user_scope : kPrecedence) {
    for (QuotaScope client_scope : kPrecedence) {
      const QuotaValues* values = find({.user = part(user_scope, user), .client_id = part(client_scope, client_id)});
      if (values == nullptr) continue;
      if (auto rate = (*values)[static_cast<size_t>(type)]) return Match{*rate, user_scope, client_scope};
    }
  }
  return std::nullopt;
}

}  // namespace pelton::broker
