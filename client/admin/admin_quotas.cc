// The admin client's operations on client quotas.
#include <cmath>
#include <string>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "pelton/admin.h"
#include "proto/messages/alter_client_quotas.h"
#include "proto/messages/describe_client_quotas.h"

namespace pelton::client {
namespace {

Error send_alter_quotas(detail::AdminCore& core, const QuotaEntity& entity, const QuotaChanges& changes,
                        bool validate_only) {
  using Request = proto::AlterClientQuotasRequest;
  using Reply = proto::AlterClientQuotasResponse;
  std::vector<Request::EntityData> parts;
  for (const auto& [type, name] : entity) {
    if (Error error = detail::check_name("quota entity type", type)) return error;
    if (name && name->size() > INT16_MAX) return {ErrorCode::kInvalidArgument, "the " + type + " is too long"};
    parts.push_back({type, name});
  }
  std::vector<Request::OpData> operations;
  for (const auto& [name, value] : changes) {
    if (Error error = detail::check_name("quota name", name)) return error;
    if (value && !std::isfinite(*value)) return {ErrorCode::kInvalidArgument, name + " must be a finite number"};
    operations.push_back({name, value.value_or(0), !value});
  }
  return core.change_or_validate(validate_only, [&](detail::Call& call) {
    auto write = [&](int16_t, auto send) {
      Request::EntryData entry{parts, operations};
      send(Request{.entries = {&entry, 1}, .validate_only = validate_only});
    };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error error = detail::only_result_error(reply.entries, "AlterClientQuotas", "changing quotas")) {
        call.fail(error);
      }
    };
    call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

}  // namespace

Expected<Quotas> Admin::list_quotas() {
  using Request = proto::DescribeClientQuotasRequest;
  using Reply = proto::DescribeClientQuotasResponse;
  return core_->query<Quotas>([](detail::Call& call, Quotas& result) {
    auto write = [](int16_t, auto send) { send(Request{}); };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error error = detail::result_error(reply, "listing quotas")) return call.fail(error);
      if (!reply.entries) return;
      for (const auto& entry : *reply.entries) {
        QuotaEntity entity;
        for (const auto& part : entry.entity) entity[std::string(part.entity_type)] = part.entity_name;
        auto& values = result[entity];
        for (const auto& value : entry.values) values[std::string(value.key)] = value.value;
      }
    };
    call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Error Admin::alter_quotas(const QuotaEntity& entity, const QuotaChanges& changes) {
  return send_alter_quotas(*core_, entity, changes, false);
}

Error Admin::validate_alter_quotas(const QuotaEntity& entity, const QuotaChanges& changes) {
  return send_alter_quotas(*core_, entity, changes, true);
}

}  // namespace pelton::client
