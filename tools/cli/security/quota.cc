// The quota commands: list, set and delete.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <string>
#include <vector>

#include "reactor/base/java_values.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/rules/name_warnings.h"
#include "tools/cli/rules/whole_number.h"
#include "tools/cli/security/quota_entity.h"
#include "tools/cli/security/security_commands.h"

namespace pelton::cli {
namespace {

using client::QuotaEntity;

QuotaEntity read_quota_entity(Arguments& arguments, bool required) {
  QuotaEntity entity;
  for (const char* type : {"user", "client-id", "ip"}) {
    std::string named = fmt::format("--{}", type);
    std::string defaults = named + "-defaults";
    arguments.exclusive({named, defaults});
    if (arguments.has(named)) entity[type] = arguments.text(named);
    if (arguments.has(defaults)) entity[type] = std::nullopt;
  }
  if (entity.contains("ip") && entity.size() > 1)
    arguments.fail("an IP address cannot be combined with a user or a client id");
  if (required && entity.empty()) arguments.fail("--user, --client-id, --ip or one of their defaults is required");
  return entity;
}

ResultTable quota_table(const client::Quotas& quotas) {
  ResultTable rows{"entity", "name", "value"};
  for (const auto& [entity, values] : quotas) {
    for (const auto& [name, value] : values) {
      std::string number = fmt::format("{}", value);
      rows.add({quota_entity_cell(entity), name, {number, std::isfinite(value) ? number : "null"}});
    }
  }
  return rows;
}

Error run_quota_list(Arguments& arguments) {
  QuotaEntity filter = read_quota_entity(arguments, false);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto quotas = admin->list_quotas();
  if (!quotas) return explain_denial(quotas.error(), "DescribeConfigs on the cluster");
  std::erase_if(*quotas, [&](const auto& entry) { return !std::ranges::includes(entry.first, filter); });
  return quota_table(*quotas).print(arguments);
}

Error run_quota_set(Arguments& arguments) {
  QuotaEntity entity = read_quota_entity(arguments, true);
  client::Quotas quotas;
  auto& values = quotas[entity];
  for (const auto& [name, text] : arguments.pairs("--quota")) {
    values[name] = parse_java_double(text).value_or(0);
    if (const std::string refusal = quota_refusal(name, text); !refusal.empty()) arguments.fail(refusal);
  }
  if (values.empty()) arguments.fail("a NAME=VALUE is required");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  if (Error error = admin->alter_quotas(entity, {values.begin(), values.end()})) {
    return explain_denial(error, "AlterConfigs on the cluster");
  }
  for (const auto& [type, name] : entity) {
    const std::string warning = name_warning(type, name.value_or(""));
    if (!warning.empty()) report("warning: " + warning);
  }
  return quota_table(quotas).print(arguments, "Set the quotas.");
}

Error delete_quotas(Arguments& arguments) {
  QuotaEntity entity = read_quota_entity(arguments, true);
  std::vector<std::string> names = arguments.texts("--name");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto quotas = admin->list_quotas();
  if (!quotas) return quotas.error();
  auto& values = (*quotas)[entity];
  if (!arguments.has("--if-exists")) {
    std::string missing = quota_entity_cell(entity).text + " has no quota";
    if (values.empty()) return {ErrorCode::kResourceNotFound, missing};
    for (const std::string& name : names) {
      if (!values.contains(name)) return {ErrorCode::kResourceNotFound, fmt::format("{} '{}'", missing, name)};
    }
  }
  if (!names.empty())
    std::erase_if(values, [&](const auto& entry) { return std::ranges::count(names, entry.first) == 0; });
  if (values.empty()) return {};
  ResultTable plan = quota_table({{entity, values}});
  if (Error error = confirm(arguments, "This deletes the following quotas.", plan.text())) return error;
  client::QuotaChanges changes;
  for (const auto& entry : values) changes[entry.first] = std::nullopt;
  if (Error error = admin->alter_quotas(entity, changes)) return error;
  return plan.print_done(arguments, "Deleted the quotas.");
}

std::vector<Option> with_quota_entities(std::vector<Option> options) {
  options.insert(options.begin(),
                 {
                     {"--user", "USER", "The quotas of this user."},
                     {"--user-defaults", "", "The default quotas for each user."},
                     {"--client-id", "ID", "The quotas of this client id. It can be combined with a user."},
                     {"--client-id-defaults", "", "The default quotas for each client id."},
                     {"--ip", "ADDRESS", "The quotas of this IP address."},
                     {"--ip-defaults", "", "The default quotas for each IP address."},
                 });
  options.push_back(kJsonLinesOption);
  return options;
}

}  // namespace

Command quota_list_command() {
  return {
      .name = "quota list",
      .summary = "List all quotas, or those of a user, a client id or an IP address.",
      .options = with_quota_entities({}),
      .run = run_quota_list,
  };
}

Command quota_set_command() {
  return {
      .name = "quota set",
      .summary = "Set quotas of a user, a client id or an IP address.",
      .positional = "--quota",
      .options = with_quota_entities({{"--quota", "NAME=VALUE", "Set one quota.", true}}),
      .notes =
          "Users and client ids have producer_byte_rate, consumer_byte_rate, request_percentage and\n"
          "controller_mutation_rate. IP addresses have connection_creation_rate.\n\n"
          "Example:\n  pelton-cli quota set --user alice producer_byte_rate=10485760",
      .run = run_quota_set,
  };
}

Command quota_delete_command() {
  return {
      .name = "quota delete",
      .summary = "Delete quotas of a user, a client id or an IP address.",
      .positional = "--name",
      .options = with_quota_entities({
          {"--name", "NAME", "Delete only this quota.", true},
          {"--if-exists", "", "Succeed if a quota is not set."},
          kYesOption,
      }),
      .run =
          [](Arguments& arguments) {
            return explain_denial(delete_quotas(arguments), "AlterConfigs and DescribeConfigs on the cluster");
          },
  };
}

}  // namespace pelton::cli
