// The ACL commands: list, add and delete.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/cli/base/confirm.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/rules/name_warnings.h"
#include "tools/cli/security/acl_options.h"
#include "tools/cli/security/security_commands.h"

namespace pelton::cli {
namespace {

using AclSet = std::set<client::Acl>;

constexpr std::string_view kAclChangePermission = "Alter on the cluster";
constexpr Option kAclJsonOption = {"--json", "", "Print each ACL as a JSON object on one line."};

std::string acl_table(const AclSet& acls) {
  TableRows rows = {{"RESOURCE", "NAME", "PATTERN", "PRINCIPAL", "HOST", "OPERATION", "PERMISSION"}};
  for (const client::Acl& acl : acls) {
    rows.push_back({acl_name(acl.resource_type), acl.resource_name, acl_name(acl.pattern_type), acl.principal, acl.host,
                    acl_name(acl.operation), acl_name(acl.permission)});
  }
  return table(std::move(rows));
}

// Prints the ACLs. `summary` follows the table, and is omitted from JSON.
Error print_acls(const Arguments& arguments, const AclSet& acls, std::string_view summary = {}) {
  if (!arguments.has("--json")) return print(acl_table(acls) + (summary.empty() ? "" : fmt::format("\n{}\n", summary)));
  std::string json;
  for (const client::Acl& acl : acls) {
    json += JsonObject()
                .bytes("resource_type", acl_name(acl.resource_type))
                .bytes("resource_name", acl.resource_name)
                .bytes("pattern_type", acl_name(acl.pattern_type))
                .bytes("principal", acl.principal)
                .bytes("host", acl.host)
                .bytes("operation", acl_name(acl.operation))
                .bytes("permission", acl_name(acl.permission))
                .line();
  }
  return print(json);
}

std::string acl_count(const AclSet& acls) { return fmt::format("{} ACL{}", acls.size(), acls.size() == 1 ? "" : "s"); }

Expected<AclSet> find_acls(client::Admin& admin, const std::vector<client::AclFilter>& filters) {
  AclSet acls;
  for (const client::AclFilter& filter : filters) {
    auto found = admin.list_acls(filter);
    if (!found) return found.error();
    acls.insert(std::make_move_iterator(found->begin()), std::make_move_iterator(found->end()));
  }
  return acls;
}

// A denial that the cluster already has stays accepted, so that a script can run again.
Error check_new_denials(client::Admin& admin, const AclSet& acls) {
  AclSet doubtful;
  std::ranges::copy_if(acls, std::inserter(doubtful, doubtful.end()),
                       [](const client::Acl& acl) { return !ineffective_denial(acl).empty(); });
  if (doubtful.empty()) return {};
  const auto stored = admin.list_acls();
  if (!stored) return explain_acl_error(stored.error(), kAclChangePermission);
  for (const client::Acl& acl : *stored) doubtful.erase(acl);
  if (doubtful.empty()) return {};
  return {ErrorCode::kInvalidArgument,
          ineffective_denial(*doubtful.begin()) + ". No ACL was added; add --force if this is intended"};
}

void warn_of_ineffective_names(const AclSet& acls) {
  std::set<std::string> warnings;
  for (const client::Acl& acl : acls) {
    for (std::string& warning : acl_warnings(acl)) warnings.insert(std::move(warning));
  }
  for (const std::string& warning : warnings) report("warning: " + warning);
}

Error run_acl_list(Arguments& arguments) {
  std::vector<client::AclFilter> filters = read_acl_options(arguments, AclUse::kFilter);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto acls = find_acls(*admin, filters);
  return acls ? print_acls(arguments, *acls) : explain_acl_error(acls.error(), "Describe on the cluster");
}

Error run_acl_add(Arguments& arguments) {
  const std::vector<client::Acl> named = read_new_acls(arguments);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  const AclSet acls(named.begin(), named.end());
  if (Error error = arguments.has("--force") ? Error() : check_new_denials(*admin, acls)) return error;
  if (Error error = admin->create_acls({acls.begin(), acls.end()})) {
    return explain_acl_error(error, kAclChangePermission);
  }
  warn_of_ineffective_names(acls);
  return print_acls(arguments, acls, fmt::format("Added {}.", acl_count(acls)));
}

// It deletes the listed ACLs one by one instead of sending the filters. The output is then exact even if a response is
// lost, and an ACL that another client adds meanwhile is not deleted unseen.
Error run_acl_delete(Arguments& arguments) {
  std::vector<client::AclFilter> filters = read_acl_options(arguments, AclUse::kFilter);
  arguments.exclusive({"--execute", "--dry-run"});
  auto is_present = [&](const Option& option) { return arguments.has(option.name); };
  if (std::ranges::none_of(acl_options(AclUse::kFilter), is_present)) {
    arguments.fail("a filter such as --principal or --topic is required");
  }
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto acls = find_acls(*admin, filters);
  if (!acls) return explain_acl_error(acls.error(), kAclChangePermission);
  if (acls->empty()) {
    return arguments.has("--if-exists") ? Error() : Error(ErrorCode::kResourceNotFound, "no ACL matches the filter");
  }
  if (arguments.has("--dry-run"))
    return print_acls(arguments, *acls, fmt::format("Would delete {}.", acl_count(*acls)));
  if (acls->size() > 1 && !arguments.has("--execute")) {
    if (Error error = print_acls(arguments, *acls)) return error;
    // This is a failure, so that a script cannot mistake it for a revocation.
    return {ErrorCode::kInvalidArgument,
            fmt::format("{} match, and none was deleted; add --execute to delete them", acl_count(*acls))};
  }
  if (!arguments.has("--execute") && typed_at_prompt()) {
    if (Error error = confirm(arguments, "This deletes the following ACL.", acl_table(*acls))) return error;
  }
  if (Error error = admin->delete_acls({acls->begin(), acls->end()})) {
    return explain_acl_error(error, kAclChangePermission);
  }
  return print_acls(arguments, *acls, fmt::format("Deleted {}.", acl_count(*acls)));
}

std::vector<Option> acl_options_and(AclUse use, std::initializer_list<Option> more) {
  std::vector<Option> options = acl_options(use);
  options.insert(options.end(), more);
  return options;
}

}  // namespace

Command acl_list_command() {
  return {
      .name = "acl list",
      .summary = "List all ACLs, or those that match a filter.",
      .options = acl_options_and(AclUse::kFilter, {kAclJsonOption}),
      .notes = "Example:\n  pelton-cli acl list --topic orders --resource-pattern-type match",
      .run = run_acl_list,
  };
}

Command acl_add_command() {
  return {
      .name = "acl add",
      .summary = "Add ACLs that allow or deny operations.",
      .options = acl_options_and(
          AclUse::kAdd, {{"--force", "", "Add a denial even if it probably matches nothing."}, kAclJsonOption}),
      .notes = "Example:\n  pelton-cli acl add --allow-principal User:alice --consumer --topic orders --group billing",
      .run = run_acl_add,
  };
}

Command acl_delete_command() {
  return {
      .name = "acl delete",
      .summary = "Delete the ACLs that match a filter.",
      .options = acl_options_and(AclUse::kFilter,
                                 {
                                     {"--execute", "", "Delete the ACLs even if more than one matches."},
                                     {"--dry-run", "", "Only show the ACLs that match."},
                                     {"--if-exists", "", "Succeed if no ACL matches."},
                                     kYesOption,
                                     kAclJsonOption,
                                 }),
      .notes =
          "If several ACLs match and --execute is missing, the command shows them, deletes none, and fails.\n\n"
          "Example:\n  pelton-cli acl delete --principal User:alice --execute",
      .run = run_acl_delete,
  };
}

}  // namespace pelton::cli
