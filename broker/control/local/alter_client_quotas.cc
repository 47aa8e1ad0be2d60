// AlterClientQuotas: sets and removes quotas. Each entity is changed completely or not at all.

#include "proto/messages/alter_client_quotas.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cmath>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/control/controller/request_change.h"
#include "broker/control/local/local_handlers.h"
#include "broker/core/metadata/client_quotas.h"
#include "broker/security/auth/audit.h"
#include "broker/security/auth/authorize.h"
#include "broker/security/quota/address_quotas.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker::alter_client_quotas_api {
namespace {

using proto::AlterClientQuotasRequest;
using proto::AlterClientQuotasResponse;
using proto::ErrorCode;
using Operations = std::span<const AlterClientQuotasRequest::OpData>;
// The names of an entity by type, as the client sent them.
using Parts = std::map<std::string_view, std::optional<std::string_view>>;

// Error messages repeat at most this much of a client's text.
std::string_view excerpt(std::string_view text) { return text.substr(0, 200); }

Result<QuotaEntity, std::string> parse_entity(const Parts& parts) {
  if (parts.empty()) return std::unexpected("the quota entity is empty");
  QuotaEntity entity;
  for (const auto& [type, part_name] : parts) {
    if (!set_part(entity, type, part_name)) return std::unexpected("the entity type must be user, client-id or ip");
    if (part_name == "") return std::unexpected(fmt::format("the name of a {} entity must not be empty", type));
  }
  if (entity.ip.scope != QuotaScope::kAbsent && parts.size() > 1)
    return std::unexpected("Invalid quota entity combination: ip cannot be combined with user or client-id");
  return entity;
}

std::string check_value(QuotaType type, double value) {
  if (!(value > 0)) return fmt::format("{} must be greater than 0", name(type));
  if (type == QuotaType::kRequestTime || type == QuotaType::kMutations) return {};
  int64_t max = type == QuotaType::kConnections ? INT32_MAX : INT64_MAX;
  constexpr double kTolerance = 1e-6;
  if (value <= static_cast<double>(max) && std::abs(value - std::round(value)) <= kTolerance) return {};
  return fmt::format("{} must be a whole number of at most {}", name(type), max);
}

// Returns the entity's quotas after the operations. Removing an unknown key is no error.
Result<QuotaValues, std::string> altered(const QuotaEntity& entity, QuotaValues values, Operations operations) {
  std::set<std::string_view> keys;
  for (const auto& operation : operations) {
    if (!keys.insert(operation.key).second)
      return std::unexpected(fmt::format("the key {} is listed twice", excerpt(operation.key)));
    auto type = find_quota_type(operation.key);
    if (operation.remove) {
      if (type) values[static_cast<size_t>(*type)].reset();
      continue;
    }
    if (!type || (*type == QuotaType::kConnections) != (entity.ip.scope != QuotaScope::kAbsent))
      return std::unexpected(fmt::format("{} is not a quota for this type of entity", excerpt(operation.key)));
    if (std::string problem = check_value(*type, operation.value); !problem.empty())
      return std::unexpected(std::move(problem));
    values[static_cast<size_t>(*type)] = operation.value;
  }
  return values;
}

// Adds a record for each quota that differs, and returns a description of them for the audit log.
std::string add_records(const Parts& parts, const QuotaValues& before, const QuotaValues& after,
                        MetadataRecords& records) {
  std::vector<proto::ClientQuotaRecord::EntityData> entity;
  std::vector<std::string> subjects;
  for (const auto& [type, part_name] : parts) {
    entity.push_back({type, part_name});
    subjects.push_back(part_name ? fmt::format("{} {}", type, *part_name) : fmt::format("the default {}", type));
  }
  std::vector<std::string> changes;
  for (size_t i = 0; i < kQuotaTypes; ++i) {
    if (before[i] == after[i]) continue;
    std::string_view key = name(static_cast<QuotaType>(i));
    records.add(
        proto::ClientQuotaRecord{.entity = entity, .key = key, .value = after[i].value_or(0), .remove = !after[i]});
    changes.push_back(after[i] ? fmt::format("set {}={}", key, *after[i]) : fmt::format("removed {}", key));
  }
  if (changes.empty()) return {};
  return fmt::format("{} for {}", fmt::join(changes, ", "), fmt::join(subjects, " and "));
}

class AlterClientQuotas final : public RequestChange {
 public:
  AlterClientQuotas(BrokerShard& here, Request& request, const AlterClientQuotasRequest& asked)
      : RequestChange(here, request), unread_(asked.entries) {}

  [[nodiscard]] bool makes_nothing() const override { return true; }

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) override {
    while (!unread_.empty()) {
      if (step.must_yield(kEntityCost)) return false;
      read_next_entry();
    }
    if (!unplanned_) {
      entity_count_ = state.client_quotas().entities().size();
      name_bytes_ = state.client_quotas().total_name_bytes();
      unplanned_ = unaudited_ = alterations_.begin();
    }
    for (auto& entry = *unplanned_; entry != alterations_.end(); ++entry) {
      if (step.must_yield(kEntityCost)) return false;
      plan_one(state.client_quotas(), entry->first, entry->second, records);
    }
    return true;
  }

  bool audit_next() override {
    if (unaudited_ == alterations_.end()) return false;
    const std::string& change = unaudited_++->second.change;
    if (!change.empty()) audit_change(request_, change);
    return true;
  }

 private:
  struct Alteration {
    void refuse(std::string why, ErrorCode code = ErrorCode::kInvalidRequest) {
      error = code;
      message = std::move(why);
    }

    Operations operations;
    bool is_repeated = false;
    ErrorCode error = ErrorCode::kNone;
    std::string message;
    std::string change;  // It is empty if no record was written.
  };

  using Alterations = std::map<Parts, Alteration>;

  static constexpr size_t kEntityCost = 4;

  void read_next_entry() {
    const AlterClientQuotasRequest::EntryData& entry = unread_.front();
    unread_ = unread_.subspan(1);
    Parts parts;
    for (const auto& part : entry.entity) parts[part.entity_type] = part.entity_name;
    auto [place, is_new] = alterations_.try_emplace(std::move(parts), Alteration{.operations = entry.ops});
    place->second.is_repeated = !is_new;
  }

  void plan_one(const ClientQuotas& quotas, const Parts& parts, Alteration& alteration, MetadataRecords& records) {
    if (alteration.is_repeated) return alteration.refuse("the entity is listed twice");
    auto entity = parse_entity(parts);
    if (!entity) return alteration.refuse(entity.error());
    const QuotaValues* stored = quotas.find(*entity);
    QuotaValues before = stored != nullptr ? *stored : QuotaValues{};
    auto after = altered(*entity, before, alteration.operations);
    // A quota that Apache Kafka stored for a host name can still be removed.
    bool removes_entity = stored != nullptr && after == QuotaValues{};
    if (entity->ip.scope == QuotaScope::kNamed && !removes_entity && !quota::address_of(entity->ip.name)) {
      return alteration.refuse(
          fmt::format("{} is not a valid IP or resolvable host; use a numeric address", excerpt(entity->ip.name)));
    }
    if (!after) return alteration.refuse(after.error());
    if (stored == nullptr && *after != before && !reserve(*entity)) {
      return alteration.refuse(fmt::format("at most {} entities with {} MiB of names may have quotas; use defaults",
                                           ClientQuotas::kMaxEntities, ClientQuotas::kMaxNameBytes >> 20),
                               ErrorCode::kPolicyViolation);
    }
    alteration.change = add_records(parts, before, *after, records);
  }

  bool reserve(const QuotaEntity& entity) {
    size_t bytes = name_bytes_ + name_bytes(entity);
    if (entity_count_ >= ClientQuotas::kMaxEntities || bytes > ClientQuotas::kMaxNameBytes) return false;
    ++entity_count_;
    name_bytes_ = bytes;
    return true;
  }

  void fail_all(ErrorCode error) override {
    while (!unread_.empty()) read_next_entry();
    for (auto& entry : alterations_)
      if (entry.second.error == ErrorCode::kNone) entry.second.refuse(std::string(proto::name(error)), error);
  }

  void respond() override {
    std::vector<AlterClientQuotasResponse::EntryData> entries;
    for (const auto& [parts, alteration] : alterations_) {
      auto entity = request_.arena().array<AlterClientQuotasResponse::EntityData>(parts.size());
      size_t next = 0;
      for (const auto& [type, part_name] : parts) entity[next++] = {type, part_name};
      entries.push_back({.error_code = proto::wire(alteration.error), .error_message = std::nullopt, .entity = entity});
      if (alteration.error != ErrorCode::kNone) entries.back().error_message = alteration.message;
    }
    request_.respond(AlterClientQuotasResponse{.entries = entries});
  }

  std::span<const AlterClientQuotasRequest::EntryData> unread_;
  Alterations alterations_;
  std::optional<Alterations::iterator> unplanned_;  // It is empty until all entries have been read.
  Alterations::iterator unaudited_;
  size_t entity_count_ = 0;
  size_t name_bytes_ = 0;
};

}  // namespace

void handle(BrokerShard& here, ChangePlanner& planner, Request& request) {
  auto* asked = request.decode<AlterClientQuotasRequest>();
  if (asked == nullptr) return;
  if (!authorize(request, Operation::kAlterConfigs, ResourceType::kCluster, kClusterResource))
    return AlterClientQuotas(here, request, *asked).done(ErrorCode::kClusterAuthorizationFailed);
  planner.start<AlterClientQuotas>(request, asked->validate_only, std::cref(*asked));
}

}  // namespace pelton::broker::alter_client_quotas_api
