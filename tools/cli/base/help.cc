#include "tools/cli/base/help.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "reactor/base/nearest_name.h"
#include "reactor/base/trim.h"

namespace pelton::cli {
namespace {

constexpr std::pair<std::string_view, std::string_view> kKcatModes[] = {
    {"-C", "consume"}, {"-P", "produce"}, {"-G", "consume --group"}, {"-L", "topic list"}, {"-Q", "topic describe"}};

std::pair<std::string_view, std::string_view> name_words(const Command& command) {
  const std::string_view first = command.name.substr(0, command.name.find(' '));
  return {first, trim(command.name.substr(first.size()))};
}

std::string summary_lines(std::span<const Command> commands, std::string_view family) {
  std::string text;
  for (const Command& command : commands) {
    if (!family.empty() && name_words(command).first != family) continue;
    text += fmt::format("  {:<25} {}\n", command.name, command.summary);
  }
  return text;
}

std::string_view similar_name(std::string_view typed, const std::vector<std::string_view>& names) {
  NearestName nearest(typed);
  for (std::string_view name : names) nearest.consider(name);
  if (!nearest.found().empty()) return nearest.found();
  // Swapped letters and abbreviations need more edits than NearestName allows.
  const std::string_view bare = trim(typed, "-");
  for (std::string_view name : names) {
    if (std::ranges::is_permutation(typed, name) || (bare.size() >= 3 && name.contains(bare))) return name;
  }
  return {};
}

}  // namespace

const Command* take_command(std::span<const Command> commands, std::span<const std::string_view>& words) {
  for (const Command& command : commands) {
    const auto [first, second] = name_words(command);
    const size_t length = second.empty() ? 1 : 2;
    if (words.size() < length || words[0] != first || (length == 2 && words[1] != second)) continue;
    words = words.subspan(length);
    return &command;
  }
  return nullptr;
}

std::vector<std::string_view> command_words(std::span<const Command> commands, std::string_view family) {
  std::vector<std::string_view> words;
  for (const Command& command : commands) {
    const auto [first, second] = name_words(command);
    if (family.empty() && std::ranges::count(words, first) == 0) words.push_back(first);
    if (family == first && !second.empty()) words.push_back(second);
  }
  return words;
}

std::string overview(std::span<const Command> commands) {
  return "Usage: pelton-cli COMMAND [OPTION]...\n\n"
         "A command-line client for Pelton and Apache Kafka.\n\nCommands:\n" +
         summary_lines(commands, "") +
         "\nExample:\n"
         "  echo hello | pelton-cli produce greetings\n"
         "  pelton-cli consume greetings --from-beginning\n\n"
         "'pelton-cli COMMAND --help' lists the options of a command, and 'pelton-cli --version' prints the version.\n"
         "The exit code is 0 on success, 1 on failure, 2 for bad usage, 3 if a log command finds damage,\n"
         "and 4 if the result of a check is negative.\n";
}

std::string family_help(std::span<const Command> commands, std::string_view family) {
  return fmt::format(
      "Usage: pelton-cli {0} COMMAND [OPTION]...\n\nCommands:\n{1}\n"
      "'pelton-cli {0} COMMAND --help' lists the options of a command.\n",
      family, summary_lines(commands, family));
}

std::string unknown_command_message(std::span<const Command> commands, std::span<const std::string_view> words) {
  const std::string_view first = words[0];
  const std::string_view second = words.size() > 1 ? words[1] : "";
  for (const auto& [mode, command] : kKcatModes) {
    if (std::ranges::count(words, mode) > 0) return fmt::format("instead of {}, use 'pelton-cli {}'", mode, command);
  }
  if (first.starts_with('-')) {
    return fmt::format("a command must come before '{}'; see 'pelton-cli --help'", first.substr(0, first.find('=')));
  }
  const std::vector<std::string_view> first_words = command_words(commands, "");
  if (std::ranges::count(first_words, first) == 0) {
    return fmt::format("unknown command '{}'{}; see 'pelton-cli --help'", first, suggestion(first, first_words));
  }
  const std::vector<std::string_view> members = command_words(commands, first);
  // Other tools have "topic consume" and "topic produce".
  std::span<const std::string_view> rest = words.subspan(1);
  const Command* other = take_command(commands, rest);
  return fmt::format(
      "'{}' must be followed by one of: {}{}", first, fmt::join(members, ", "),
      other != nullptr ? fmt::format(" (did you mean 'pelton-cli {}'?)", other->name) : suggestion(second, members));
}

std::string suggestion(std::string_view typed, const std::vector<std::string_view>& names) {
  const std::string_view name = similar_name(typed, names);
  return name.empty() ? "" : fmt::format(" (did you mean '{}'?)", name);
}

}  // namespace pelton::cli
