#include "tools/cli/main/completion.h"

#include <algorithm>
#include <cctype>
#include <vector>

#include "tools/cli/base/help.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/connection/profiles.h"

namespace pelton::cli {
namespace {

// COMP_WORDS is not used, because it splits HOST:PORT and NAME=VALUE.
constexpr std::string_view kBashScript = R"(_pelton_cli() {
  local line=${COMP_LINE:0:COMP_POINT} words
  IFS=$' \t' read -ra words <<<"$line"
  [[ $line == *[[:blank:]] ]] && words+=("")
  words=("${words[@]/#\~\//$HOME/}")
  mapfile -t COMPREPLY < <("${words[0]}" __complete "${words[@]:1}" 2>/dev/null </dev/null)
}
complete -o default -F _pelton_cli pelton-cli
)";

constexpr std::string_view kZshScript = R"zsh(#compdef pelton-cli
_pelton-cli() {
  local -a found
  found=(${(f)"$(${~words[1]} __complete "${(@Q)words[2,CURRENT]}" 2>/dev/null </dev/null)"})
  if (( $#found )); then compadd -a found; else _files; fi
}
if [[ $funcstack[1] == _pelton-cli ]]; then _pelton-cli; else compdef _pelton-cli pelton-cli; fi
)zsh";

constexpr std::string_view kFishScript = R"(function __pelton_cli
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  $words[1] __complete $words[2..] "$current" 2>/dev/null </dev/null | string match '*'
  or __fish_complete_path "$current"
end
complete -c pelton-cli -f -a '(__pelton_cli)'
)";

Error run_completion(Arguments& arguments) {
  const std::string shell = arguments.text("--shell");
  if (shell != "bash" && shell != "zsh" && shell != "fish") arguments.fail("the shell must be bash, zsh or fish");
  if (arguments.error()) return arguments.error();
  const std::string_view script = shell == "bash" ? kBashScript : shell == "zsh" ? kZshScript : kFishScript;
  return arguments.has("--json") ? print(JsonObject().bytes("script", script).line()) : print(script);
}

std::vector<std::string> names_in_cluster(Arguments& arguments, bool of_topics) {
  std::vector<std::string> names;
  auto admin = Clients(arguments).admin_with_timeout(2000);
  if (!admin) return names;
  if (of_topics) {
    if (auto topics = admin->list_topics()) {
      for (const client::TopicDescription& topic : *topics) names.push_back(topic.name);
    }
  } else if (auto groups = admin->list_groups()) {
    for (const client::GroupListing& group : *groups) names.push_back(group.id);
  }
  return names;
}

std::vector<std::string> argument_candidates(const Command& command, std::span<const std::string_view> before,
                                             std::string_view partial) {
  const Option* option = before.empty() ? nullptr : find_option(command, before.back());
  const bool is_value = option != nullptr && !option->placeholder.empty();
  Arguments arguments(command, before.first(before.size() - (is_value ? 1 : 0)));
  if (!is_value) {
    option = find_option(command, command.positional);
    if (partial.starts_with('-') || option == nullptr || (arguments.has(option->name) && !option->repeatable)) {
      const std::vector<std::string_view> names = option_names(command);
      return {names.begin(), names.end()};
    }
  }
  if (option->name == "--profile") return profile_names();
  if (option->name == "--shell") return {"bash", "fish", "zsh"};
  const bool is_topic = option->name == "--topic";
  if (command.offline || !(is_topic || option->name == "--group" || option->name == "--share-group")) return {};
  return names_in_cluster(arguments, is_topic);
}

// Any client can choose a group's name, and bash inserts a candidate into the command line without quoting it.
bool needs_no_quoting(std::string_view word) {
  return std::ranges::all_of(word, [](unsigned char c) { return std::isalnum(c) || c == '-' || c == '_' || c == '.'; });
}

}  // namespace

std::string complete(std::span<const Command> commands, std::span<const std::string_view> words) {
  if (words.size() > 1 && words[0] == "help") words = words.subspan(1);
  if (words.empty()) return "";
  const std::string_view partial = words.back();
  std::span<const std::string_view> before = words.first(words.size() - 1);
  std::string lines;
  auto offer = [&](std::string_view word) {
    if (word.starts_with(partial) && needs_no_quoting(word)) lines.append(word).append("\n");
  };
  if (const Command* command = take_command(commands, before)) {
    for (const std::string& word : argument_candidates(*command, before, partial)) offer(word);
  } else if (before.size() <= 1) {
    for (std::string_view word : command_words(commands, before.empty() ? "" : before[0])) offer(word);
  }
  return lines;
}

Command completion_command() {
  return {
      .name = "completion",
      .summary = "Print a shell script that completes commands, options, topics, groups and profiles.",
      .positional = "--shell",
      .options = {{"--shell", "SHELL", "The shell: bash, zsh or fish."}, kJsonLinesOption},
      .notes = R"(The Debian package installs the scripts. Otherwise, add a line to the shell's startup file:
  source <(pelton-cli completion bash)
  source <(pelton-cli completion zsh)     # after compinit
  pelton-cli completion fish | source)",
      .run = run_completion,
      .offline = true,
  };
}

}  // namespace pelton::cli
