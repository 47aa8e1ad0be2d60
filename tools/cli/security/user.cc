// The user commands manage SCRAM credentials: list, create, set and delete.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proto/sasl/scram_crypto.h"
#include "reactor/base/printable.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/password.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/security/security_commands.h"

namespace pelton::cli {
namespace {

using client::ScramMechanism;
using IterationsByMechanism = std::map<ScramMechanism, int32_t>;

constexpr std::string_view kUserChangePermission = "Alter on the cluster";

std::string mechanism_text(ScramMechanism mechanism) {
  auto hash = proto::sasl::scram_hash_numbered(static_cast<int8_t>(mechanism));
  return hash ? std::string(proto::sasl::mechanism_name(*hash)) : std::to_string(static_cast<int>(mechanism));
}

std::set<ScramMechanism> read_mechanisms(Arguments& arguments) {
  std::set<ScramMechanism> mechanisms;
  for (const std::string& name : arguments.texts("--mechanism")) {
    if (auto hash = proto::sasl::scram_hash_named(name)) {
      mechanisms.insert(static_cast<ScramMechanism>(*hash));
    } else {
      arguments.fail(fmt::format("--mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512, not '{}'", name));
    }
  }
  return mechanisms;
}

Expected<IterationsByMechanism> credentials_of(client::Admin& admin, const std::string& user) {
  auto listed = admin.list_scram_credentials(user);
  if (!listed) return explain_denial(listed.error(), kUserChangePermission);
  IterationsByMechanism credentials;
  for (const client::ScramCredentialInfo& info : *listed) credentials[info.mechanism] = info.iterations;
  return credentials;
}

JsonObject credential_json(const std::string& user, ScramMechanism mechanism, int32_t iterations) {
  return JsonObject()
      .bytes("user", user)
      .bytes("mechanism", mechanism_text(mechanism))
      .integer("iterations", iterations);
}

Error run_user_list(Arguments& arguments) {
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto credentials = admin->list_scram_credentials();
  if (!credentials) return explain_denial(credentials.error(), "Describe on the cluster");
  std::string json;
  TableRows rows = {{"USER", "MECHANISM", "ITERATIONS"}};
  for (const auto& [user, mechanism, iterations] : *credentials) {
    json += credential_json(user, mechanism, iterations).line();
    rows.push_back({user, mechanism_text(mechanism), std::to_string(iterations)});
  }
  return print(arguments.has("--json") ? json : table(rows));
}

Error store_password(Arguments& arguments, bool must_be_new) {
  using proto::sasl::kMaxScramIterations;
  using proto::sasl::kMinScramIterations;
  std::string user = arguments.required_text("--user");
  std::set<ScramMechanism> mechanisms = read_mechanisms(arguments);
  std::optional<int64_t> iterations = arguments.number("--iterations", kMinScramIterations, kMaxScramIterations);
  bool from_file = arguments.has("--password-file");
  Expected<std::string> password = from_file ? read_password_file(arguments, "--password-file") : std::string();
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();

  auto existing = credentials_of(*admin, user);
  if (!existing) return existing.error();
  if (must_be_new && !existing->empty()) {
    if (arguments.has("--if-not-exists")) return {};
    return {ErrorCode::kInvalidArgument,
            fmt::format("user '{}' exists already; 'pelton-cli user set' changes the password", user)};
  }
  // Replacing every credential ensures that the old password stops working.
  if (!arguments.has("--mechanism")) {
    for (const auto& entry : *existing) mechanisms.insert(entry.first);
    if (mechanisms.empty()) mechanisms.insert(ScramMechanism::kSha512);
  }

  if (!from_file) password = read_new_password(user);
  if (!password) return password.error();
  // Java clients could not log in with arbitrary bytes.
  if (printable(*password) != *password) {
    return {ErrorCode::kInvalidArgument, "a password must be UTF-8 text without control characters"};
  }
  for (ScramMechanism mechanism : mechanisms) {
    auto old = existing->extract(mechanism);
    int32_t kept = old ? std::clamp(old.mapped(), kMinScramIterations, kMaxScramIterations) : kMinScramIterations;
    client::ScramCredentialInfo credential{user, mechanism, static_cast<int32_t>(iterations.value_or(kept))};
    if (Error error = admin->set_scram_credential(credential, *password)) {
      return explain_denial(error, kUserChangePermission);
    }
    std::string done = fmt::format("Set the {} password of user {}.", mechanism_text(mechanism), user);
    JsonObject json = credential_json(user, mechanism, credential.iterations);
    if (Error error = print_outcome(arguments, json, done)) return error;
  }
  for (const auto& entry : *existing) {
    report(fmt::format("warning: the {} password of user '{}' is unchanged", mechanism_text(entry.first), user));
  }
  return {};
}

Error run_user_delete(Arguments& arguments) {
  std::string user = arguments.required_text("--user");
  std::set<ScramMechanism> mechanisms = read_mechanisms(arguments);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto existing = credentials_of(*admin, user);
  if (!existing) return existing.error();
  if (!arguments.has("--if-exists")) {
    if (existing->empty()) return {ErrorCode::kResourceNotFound, fmt::format("user '{}' does not exist", user)};
    for (ScramMechanism mechanism : mechanisms) {
      if (existing->contains(mechanism)) continue;
      return {ErrorCode::kResourceNotFound,
              fmt::format("user '{}' has no {} password", user, mechanism_text(mechanism))};
    }
  }
  if (!mechanisms.empty())
    std::erase_if(*existing, [&](const auto& entry) { return !mechanisms.contains(entry.first); });
  if (!existing->empty() && typed_at_prompt()) {
    TableRows rows = {{"USER", "MECHANISM"}};
    for (const auto& entry : *existing) rows.push_back({user, mechanism_text(entry.first)});
    if (Error error = confirm(arguments, "This deletes the following passwords.", table(rows))) return error;
  }
  for (const auto& [mechanism, iterations] : *existing) {
    Error deletion = admin->delete_scram_credential(user, mechanism);
    // The credential was listed, so another client has just deleted it.
    if (deletion.code() == ErrorCode::kResourceNotFound) continue;
    if (deletion) return explain_denial(deletion, kUserChangePermission);
    std::string done = fmt::format("Deleted the {} password of user {}.", mechanism_text(mechanism), user);
    if (Error error = print_outcome(arguments, credential_json(user, mechanism, iterations), done)) return error;
  }
  return {};
}

constexpr Option kPasswordFileOption = {"--password-file", "FILE",
                                        "Read the password from the first line of this file."};
constexpr std::string_view kPasswordNotes =
    "Without --password-file, the command prompts for the password on a terminal, and otherwise reads the first line\n"
    "of standard input. It salts and hashes the password before it sends it.";

}  // namespace

Command user_list_command() {
  return {
      .name = "user list",
      .summary = "List the SCRAM users.",
      .options = {{"--json", "", "Print each credential as a JSON object on one line."}},
      .run = run_user_list,
  };
}

Command user_create_command() {
  return {
      .name = "user create",
      .summary = "Create a SCRAM user.",
      .positional = "--user",
      .options =
          {
              {"--user", "USER", "The user to create."},
              {"--mechanism", "MECHANISM", "SCRAM-SHA-256 or SCRAM-SHA-512 (default: SCRAM-SHA-512).", true},
              {"--iterations", "N", "The number of hash iterations, from 4096 (the default) to 16384."},
              kPasswordFileOption,
              {"--if-not-exists", "", "Succeed without a change if the user exists already."},
              kJsonLinesOption,
          },
      .notes = kPasswordNotes,
      .run = [](Arguments& arguments) { return store_password(arguments, true); },
  };
}

Command user_set_command() {
  return {
      .name = "user set",
      .summary = "Set the password of a SCRAM user, and create the user if necessary.",
      .positional = "--user",
      .options =
          {
              {"--user", "USER", "The user whose password to set."},
              {"--mechanism", "MECHANISM", "SCRAM-SHA-256 or SCRAM-SHA-512 (default: all that the user has).", true},
              {"--iterations", "N", "The number of hash iterations, from 4096 to 16384 (default: unchanged, or 4096)."},
              kPasswordFileOption,
              kJsonLinesOption,
          },
      .notes = kPasswordNotes,
      .run = [](Arguments& arguments) { return store_password(arguments, false); },
  };
}

Command user_delete_command() {
  return {
      .name = "user delete",
      .summary = "Delete a SCRAM user.",
      .positional = "--user",
      .options =
          {
              {"--user", "USER", "The user to delete."},
              {"--mechanism", "MECHANISM", "Delete only the password for SCRAM-SHA-256 or SCRAM-SHA-512.", true},
              {"--if-exists", "", "Succeed if the user does not exist."},
              kYesOption,
              kJsonLinesOption,
          },
      .notes = "The user's ACLs and quotas remain, and its connections stay open.",
      .run = run_user_delete,
  };
}

}  // namespace pelton::cli
