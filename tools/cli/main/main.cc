// pelton-cli: selects a command, runs it, and turns its outcome into an exit code.
#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/server/service/version.h"
#include "reactor/linux/standard_streams.h"
#include "tools/cli/admin/admin_commands.h"
#include "tools/cli/apply/apply_command.h"
#include "tools/cli/apply/export_command.h"
#include "tools/cli/base/command.h"
#include "tools/cli/base/help.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/connection/profiles.h"
#include "tools/cli/console/command.h"
#include "tools/cli/log/log_commands.h"
#include "tools/cli/main/completion.h"
#include "tools/cli/perf/commands.h"
#include "tools/cli/records/records_commands.h"
#include "tools/cli/restore/restore_commands.h"
#include "tools/cli/security/security_commands.h"

namespace pelton::cli {
namespace {

constexpr int kExitFailure = 1;
constexpr int kExitUsage = 2;
constexpr int kExitDamage = 3;
constexpr int kExitCheckFailed = 4;

int exit_code(const Error& error) {
  if (!error) return 0;
  if (error.code() == kCheckFailed) {
    if (!error.message().empty()) report(error.message());
    return kExitCheckFailed;
  }
  report(error.message().empty() ? to_string(error.code()) : error.message());
  return error.code() == ErrorCode::kInvalidProperty ? kExitUsage : kExitFailure;
}

int run_command(const Command& command, std::span<const std::string_view> words) {
  Arguments arguments(command, words);
  if (arguments.has("--help")) return exit_code(print(help_text(command)));
  Error error = command.run(arguments);
  if (command.offline && error.code() == ErrorCode::kCorruptMessage) {
    report(error.message());
    return kExitDamage;
  }
  if (!arguments.error()) return exit_code(error);
  report(fmt::format("{}; see 'pelton-cli {} --help'", arguments.error().message(), command.name));
  return kExitUsage;
}

// Removes and returns the connection options before the command, which is where a shell alias puts them.
std::vector<std::string_view> take_leading_options(std::span<const std::string_view>& words) {
  const Command without_own_options{};
  std::vector<std::string_view> taken;
  while (!words.empty()) {
    const std::string_view name = words[0].substr(0, words[0].starts_with("--") ? words[0].find('=') : 2);
    const Option* option = find_option(without_own_options, name);
    const size_t length = name == words[0] ? 2 : 1;
    if (option == nullptr || option->placeholder.empty() || words.size() <= length) break;
    for (std::string_view word : words.first(length)) taken.push_back(word);
    words = words.subspan(length);
  }
  return taken;
}

int run_tool(std::span<const std::string_view> words) {
  std::vector<Command> commands = {
      produce_command(),
      consume_command(),
      console_command(),
      apply_command(),
      export_command(),
      topic_list_command(),
      topic_create_command(),
      topic_describe_command(),
      topic_delete_command(),
      topic_add_partitions_command(),
      topic_delete_records_command(),

      group_list_command(),
      group_describe_command(),
      group_reset_offsets_command(),
      group_delete_command(),
      group_delete_offsets_command(),

      config_get_command(),
      config_set_command(),
      user_list_command(),
      user_create_command(),
      user_set_command(),
      user_delete_command(),
      token_list_command(),
      token_create_command(),
      token_renew_command(),
      token_expire_command(),
      acl_list_command(),
      acl_add_command(),
      acl_delete_command(),
      quota_list_command(),
      quota_set_command(),
      quota_delete_command(),
      feature_list_command(),
      feature_upgrade_command(),
      feature_downgrade_command(),
      transaction_list_command(),
      transaction_describe_command(),
      transaction_producers_command(),
      transaction_find_hanging_command(),
      transaction_abort_command(),
      perf_produce_command(),
      perf_consume_command(),
      perf_latency_command(),
      perf::run_command(),
      perf::compare_command(),
      profile_list_command(),
      profile_create_command(),
      profile_delete_command(),
      completion_command(),
      log_dump_command(),
      log_verify_command(),
      log_repair_command(),
      log_adopt_command(),
      log_restore_metadata_command(),
      log_accept_metadata_command(),
      log_restore_command(),
      log_take_over_command(),
  };
  for (const Command& command : cluster_commands()) commands.push_back(command);
  if (words.empty()) {
    print_to_stderr(overview(commands));
    return kExitUsage;
  }
  if (words[0] == "--version") return exit_code(print(fmt::format("pelton-cli {}\n", broker::version_with_commit())));

  if (words[0] == "__complete") return exit_code(print(complete(commands, words.subspan(1))));

  std::vector<std::string_view> options = take_leading_options(words);
  const bool help_first = words[0] == "help";
  if (help_first) words = words.subspan(1);
  if (const Command* command = take_command(commands, words)) {
    options.insert(options.end(), words.begin(), words.end());
    return help_first ? exit_code(print(help_text(*command))) : run_command(*command, options);
  }
  const bool is_family = !words.empty() && !words[0].empty() && !command_words(commands, words[0]).empty();
  if (help_first || std::ranges::any_of(words, [](auto word) { return word == "--help" || word == "-h"; })) {
    return exit_code(print(is_family ? family_help(commands, words[0]) : overview(commands)));
  }
  if (is_family && words.size() == 1) {
    print_to_stderr(family_help(commands, words[0]));
  } else {
    report(unknown_command_message(commands, words));
  }
  return kExitUsage;
}

}  // namespace
}  // namespace pelton::cli

int main(int argc, char** argv) {
  pelton::posix::prepare_streams();
  return pelton::cli::run_tool(std::vector<std::string_view>(argv + 1, argv + argc));
}
