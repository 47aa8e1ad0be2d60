// The token commands manage delegation tokens: list, create, renew and expire.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "tools/cli/base/confirm.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/base/times.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/security/security_commands.h"

namespace pelton::cli {
namespace {

using client::DelegationToken;

// Returns -1 if the option is absent. Zero is rejected, because a broker would replace it with its maximum.
int64_t read_token_period(Arguments& arguments, std::string_view option) {
  if (!arguments.has(option)) return -1;
  std::string text = arguments.text(option);
  int64_t period_ms = parse_duration(text).value_or(0);
  if (period_ms <= 0) arguments.fail(fmt::format("{} needs a positive duration such as 12h, not '{}'", option, text));
  return period_ms;
}

std::vector<std::string> read_token_principals(Arguments& arguments, std::string_view option) {
  std::vector<std::string> principals = arguments.texts(option);
  for (const std::string& principal : principals) {
    if (principal.starts_with("User:") && principal != "User:") continue;
    arguments.fail(fmt::format("{} needs the form User:NAME, not '{}'", option, principal));
  }
  return principals;
}

std::string token_json(const DelegationToken& token, bool with_hmac) {
  std::vector<std::string> renewers;
  renewers.reserve(token.renewers.size());
  for (const std::string& renewer : token.renewers) renewers.push_back(json_bytes(renewer));
  JsonObject json;
  json.bytes("token_id", token.id)
      .bytes("owner", token.owner)
      .bytes("requester", token.requester)
      .raw("renewers", json_array(renewers))
      .integer("issue_timestamp", token.issue_timestamp_ms)
      .integer("expiry_timestamp", token.expiry_timestamp_ms)
      .integer("max_timestamp", token.max_timestamp_ms);
  if (with_hmac) json.bytes("hmac", token.hmac);
  return json.line();
}

std::string token_table(const std::vector<DelegationToken>& tokens, bool with_hmac) {
  TableRows rows = {{"TOKEN-ID", "OWNER", "REQUESTER", "RENEWERS", "EXPIRES", "RENEWABLE-UNTIL"}};
  if (with_hmac) rows.back().emplace_back("HMAC");
  auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  for (const DelegationToken& token : tokens) {
    // A broker lists an expired token until its next check removes it.
    const char* mark = token.expiry_timestamp_ms < now.count() ? " (expired)" : "";
    rows.push_back({token.id, token.owner, token.requester, fmt::format("{}", fmt::join(token.renewers, ",")),
                    format_time(token.expiry_timestamp_ms) + mark, format_time(token.max_timestamp_ms)});
    if (with_hmac) rows.back().push_back(token.hmac);
  }
  return table(rows);
}

// The protocol identifies a token by its HMAC. Looking that up keeps the secret off the command line.
Expected<DelegationToken> find_token(client::Admin& admin, const std::string& id) {
  // A broker learns of a new token a moment after its creation.
  for (int delay_ms : {0, 100, 200, 400}) {
    std::this_thread::sleep_for(std::chrono::milliseconds(delay_ms));
    auto tokens = admin.list_delegation_tokens();
    if (!tokens) return tokens.error();
    if (auto found = std::ranges::find(*tokens, id, &DelegationToken::id); found != tokens->end()) return *found;
  }
  // The message omits the ID, because the user may have passed the HMAC instead.
  return Error(ErrorCode::kDelegationTokenNotFound,
               "no token with this ID is visible to you; 'pelton-cli token list' shows the IDs");
}

Error print_token_expiry(const Arguments& arguments, const std::string& id, const Expected<int64_t>& expiry_ms) {
  if (!expiry_ms) return expiry_ms.error();
  JsonObject json;
  json.bytes("token_id", id).raw("expiry_timestamp", ResultTable::Cell(*expiry_ms).json);
  if (*expiry_ms < 0) return print_outcome(arguments, json, fmt::format("Expired token {}.", id));
  return print_outcome(arguments, json, fmt::format("Token {} expires at {}.", id, format_time(*expiry_ms)));
}

Error run_token_list(Arguments& arguments) {
  std::vector<std::string> owners = read_token_principals(arguments, "--owner");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto tokens = admin->list_delegation_tokens(owners);
  if (!tokens) return tokens.error();
  // The broker's filter also matches requesters and renewers.
  if (!owners.empty()) {
    std::erase_if(*tokens, [&](const auto& token) { return std::ranges::count(owners, token.owner) == 0; });
  }
  bool with_hmac = arguments.has("--show-hmac");
  if (!arguments.has("--json")) return print(token_table(*tokens, with_hmac));
  std::string json;
  for (const DelegationToken& token : *tokens) json += token_json(token, with_hmac);
  return print(json);
}

Error run_token_create(Arguments& arguments) {
  client::NewDelegationToken request;
  if (auto owners = read_token_principals(arguments, "--owner"); !owners.empty()) request.owner = owners.front();
  request.renewers = read_token_principals(arguments, "--renewer");
  request.max_lifetime_ms = read_token_period(arguments, "--max-lifetime");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto token = admin->create_delegation_token(request);
  if (!token) return token.error();
  if (arguments.has("--json")) return print(token_json(*token, true));
  return print(table({{"Token ID:", token->id},
                      {"HMAC:", token->hmac},
                      {"Owner:", token->owner},
                      {"Expires:", format_time(token->expiry_timestamp_ms)},
                      {"Renewable until:", format_time(token->max_timestamp_ms)}}));
}

Error run_token_renew(Arguments& arguments) {
  std::string id = arguments.required_text("--token-id");
  int64_t period_ms = read_token_period(arguments, "--period");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto token = find_token(*admin, id);
  if (!token) return token.error();
  return print_token_expiry(arguments, id, admin->renew_delegation_token(token->hmac, period_ms));
}

Error run_token_expire(Arguments& arguments) {
  std::string id = arguments.required_text("--token-id");
  int64_t period_ms = read_token_period(arguments, "--after");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto token = find_token(*admin, id);
  if (!token) return token.error();
  std::string when = period_ms < 0 ? "now" : "in " + arguments.text("--after");
  std::string plan = fmt::format("This makes the following token expire {}.", when);
  if (Error error = confirm(arguments, plan, token_table({*token}, false))) return error;
  return print_token_expiry(arguments, id, admin->expire_delegation_token(token->hmac, period_ms));
}

}  // namespace

Command token_list_command() {
  return {
      .name = "token list",
      .summary = "List the delegation tokens that you may see.",
      .options =
          {
              {"--owner", "PRINCIPAL", "List only the tokens of this owner, such as User:alice.", true},
              {"--show-hmac", "", "Also print the HMAC, which is the token's password."},
              kJsonLinesOption,
          },
      .run = run_token_list,
  };
}

Command token_create_command() {
  return {
      .name = "token create",
      .summary = "Create a delegation token, and print its ID and HMAC.",
      .options =
          {
              {"--owner", "PRINCIPAL", "The user as whom the token logs in, such as User:alice (default: you)."},
              {"--renewer", "PRINCIPAL", "A further user who may see, renew and expire the token.", true},
              {"--max-lifetime", "DURATION", "The limit for renewals, such as 2d (default: the broker's maximum)."},
              kJsonLinesOption,
          },
      .notes =
          "To log in with the token, choose a SCRAM mechanism and set sasl.jaas.config to:\n"
          "  org.apache.kafka.common.security.scram.ScramLoginModule required username=\"ID\" password=\"HMAC\" "
          "tokenauth=true;",
      .run = run_token_create,
  };
}

Command token_renew_command() {
  return {
      .name = "token renew",
      .summary = "Renew a delegation token.",
      .positional = "--token-id",
      .options =
          {
              {"--token-id", "ID", "The token to renew."},
              {"--period", "DURATION", "The time until it expires, such as 12h (default: the broker's maximum)."},
              kJsonLinesOption,
          },
      .run = run_token_renew,
  };
}

Command token_expire_command() {
  return {
      .name = "token expire",
      .summary = "Expire a delegation token.",
      .positional = "--token-id",
      .options =
          {
              {"--token-id", "ID", "The token to expire."},
              {"--after", "DURATION", "The time until it expires, such as 10m (default: at once)."},
              kYesOption,
              kJsonLinesOption,
          },
      .notes = "Connections that have logged in with the token stay open.",
      .run = run_token_expire,
  };
}

}  // namespace pelton::cli
