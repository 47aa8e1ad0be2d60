#include "tools/cli/base/command.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

#include "tools/cli/base/help.h"

namespace pelton::cli {
namespace {

constexpr Option kSharedOptions[] = {
    {"--bootstrap-server", "HOST:PORT",
     "The brokers, separated by commas; SSL:// selects TLS (default: 127.0.0.1:9092)."},
    {"--profile", "NAME", "Use a saved address and login (default: $PELTON_PROFILE)."},
    {"--command-config", "FILE", "Read client properties from this file."},
    {"--command-property", "NAME=VALUE", "Set a client property. It overrides the file.", true},
    {"--sasl-password-file", "FILE", "Read sasl.password from the first line of this file."},
    {"--help", "", "Print this help."},
};

// A command that has one of these options has its short flag too. The letters are those of kcat or rpk.
constexpr std::pair<std::string_view, std::string_view> kShortFlags[] = {
    {"-b", "--bootstrap-server"},
    {"-F", "--command-config"},
    {"-X", "--command-property"},
    {"-h", "--help"},
    {"-t", "--topic"},
    {"-g", "--group"},
    {"-p", "--partition"},
    {"-p", "--partitions"},
    {"-r", "--replication-factor"},
    {"-n", "--max-messages"},
    {"-c", "--max-messages"},
    {"-n", "--num-records"},
    {"-o", "--offset"},
    {"-e", "--exit-at-end"},
    {"-f", "--format"},
    {"-k", "--key"},
    {"-K", "--key-separator"},
    {"-J", "--json"},
    {"-H", "--header"},
    {"-D", "--delimiter"},
    {"-z", "--compression-codec"},
};

// An offline command has only the last one, --help.
std::span<const Option> shared_options(const Command& command) {
  return std::span(kSharedOptions).last(command.offline ? 1 : std::size(kSharedOptions));
}

const Option* find_long_option(const Command& command, std::string_view name) {
  for (const Option& option : command.options) {
    if (option.name == name) return &option;
  }
  for (const Option& option : shared_options(command)) {
    if (option.name == name) return &option;
  }
  return nullptr;
}

// A misplaced NAME=VALUE may hold a password, so a message shows only the name.
std::string without_value(std::string_view word) {
  size_t separator = word.find_first_of("=: ");
  return separator == std::string_view::npos ? std::string(word) : fmt::format("{}...", word.substr(0, separator + 1));
}

// Splits --name=value, -n=value, -n5 and -K:. Only a number can follow a lowercase letter, so that -topic is not read
// as -t opic.
std::pair<std::string_view, std::optional<std::string_view>> split_option(std::string_view word) {
  if (word.size() > 2 && word[1] != '-') {
    const std::string_view rest = word.substr(2);
    const bool is_capital = word[1] >= 'A' && word[1] <= 'Z';
    if (parse_integer(rest) || (is_capital && (rest[0] != '=' || rest == "="))) return {word.substr(0, 2), rest};
  }
  const size_t equals = word.find('=');
  if (equals == std::string_view::npos) return {word, std::nullopt};
  return {word.substr(0, equals), word.substr(equals + 1)};
}

std::string option_lines(std::span<const Option> options) {
  std::string lines;
  for (const Option& option : options) {
    std::string flags;
    for (const auto& [flag, name] : kShortFlags) {
      if (name == option.name) flags.append(flag).append(", ");
    }
    lines += fmt::format("  {:<36} {}{}\n", fmt::format("{:<4}{} {}", flags, option.name, option.placeholder),
                         option.help, option.repeatable ? " Repeatable." : "");
  }
  return lines;
}

}  // namespace

const Option* find_option(const Command& command, std::string_view name) {
  for (const auto& [flag, long_name] : kShortFlags) {
    if (const Option* option = flag == name ? find_long_option(command, long_name) : nullptr) return option;
  }
  return find_long_option(command, name);
}

std::vector<std::string_view> option_names(const Command& command) {
  std::vector<std::string_view> names;
  names.reserve(command.options.size() + std::size(kSharedOptions));
  for (const Option& option : command.options) names.push_back(option.name);
  for (const Option& option : shared_options(command)) names.push_back(option.name);
  return names;
}

std::string help_text(const Command& command) {
  std::string text = fmt::format("Usage: pelton-cli {}", command.name);
  if (const Option* option = find_option(command, command.positional)) {
    text += option->repeatable ? fmt::format(" [{}]...", option->placeholder)
                               : fmt::format(" [{}] {}", option->name, option->placeholder);
  }
  text += fmt::format(" [OPTION]...\n\n{}\n\nOptions:\n{}{}", command.summary, option_lines(command.options),
                      option_lines(shared_options(command)));
  if (!command.notes.empty()) text += fmt::format("\n{}\n", command.notes);
  return text;
}

std::optional<int64_t> parse_integer(std::string_view text) {
  int64_t value = 0;
  auto [end, error] = std::from_chars(text.begin(), text.end(), value);
  if (error != std::errc() || end != text.end()) return std::nullopt;
  return value;
}

Arguments::Arguments(const Command& command, std::span<const std::string_view> words) {
  for (size_t i = 0; i < words.size(); ++i) {
    std::string_view word = words[i];
    bool named = word.starts_with('-');
    const auto [name, attached] = split_option(word);
    const Option* option = find_option(command, named ? name : command.positional);
    bool unexpected = option == nullptr || (!named && has(option->name) && !option->repeatable);
    if (unexpected && !named && find_option(command, "--password-file") != nullptr) {
      fail("unexpected argument; the command prompts for the password, or reads standard input or --password-file");
    } else if (unexpected && named) {
      fail(fmt::format("unknown option '{}'{}", without_value(word), suggestion(name, option_names(command))));
    } else if (unexpected) {
      fail(fmt::format("unexpected argument '{}'", without_value(word)));
    } else if (!named) {
      add(*option, word);
    } else if (option->placeholder.empty()) {
      if (attached) fail(fmt::format("{} takes no value", option->name));
      add(*option, "");
    } else if (attached) {
      add(*option, *attached);
    } else if (i + 1 < words.size() && !words[i + 1].starts_with("--")) {
      add(*option, words[++i]);
    } else {
      fail(fmt::format("{} needs a value", option->name));
    }
  }
}

void Arguments::add(const Option& option, std::string_view value) {
  if (has(option.name) && !option.repeatable) fail(fmt::format("{} is given more than once", option.name));
  if (value.empty() && !option.placeholder.empty()) fail(fmt::format("{} must not be empty", option.name));
  values_[option.name].push_back(value);
}

std::string Arguments::text(std::string_view name, std::string_view fallback) const {
  return std::string(has(name) ? values_.at(name).front() : fallback);
}

std::vector<std::string> Arguments::texts(std::string_view name) const {
  if (!has(name)) return {};
  return {values_.at(name).begin(), values_.at(name).end()};
}

std::string Arguments::unescaped(std::string_view name, std::string_view value) {
  std::string bytes;
  for (size_t at = value.find('\\'); at != std::string_view::npos; at = value.find('\\')) {
    bytes += value.substr(0, at);
    const std::string_view code = value.substr(at + 1, 3);
    const size_t letter = std::string_view("nrt0\\").find_first_of(code.substr(0, 1));
    uint8_t byte = 0;
    const bool is_hex =
        code.size() == 3 && code[0] == 'x' && std::from_chars(&code[1], code.end(), byte, 16).ptr == code.end();
    if (!is_hex && letter == std::string_view::npos) {
      fail(fmt::format("in {}, a backslash must be followed by n, r, t, 0, xHH or another backslash", name));
      return bytes;
    }
    bytes += is_hex ? static_cast<char>(byte) : "\n\r\t\0\\"[letter];
    value.remove_prefix(at + (is_hex ? 4 : 2));
  }
  return bytes.append(value);
}

std::string Arguments::required_text(std::string_view name) {
  if (!has(name)) fail(fmt::format("{} is required", name));
  return text(name);
}

std::optional<int64_t> Arguments::number(std::string_view name, int64_t min, int64_t max) {
  if (!has(name)) return std::nullopt;
  std::optional<int64_t> value = parse_integer(text(name));
  if (value && *value >= min && *value <= max) return value;
  std::string range = max == INT64_MAX ? fmt::format("of at least {}", min) : fmt::format("from {} to {}", min, max);
  fail(fmt::format("{} must be an integer {}, not '{}'", name, range, text(name)));
  return std::nullopt;
}

int64_t Arguments::required_number(std::string_view name, int64_t min, int64_t max) {
  required_text(name);
  return number(name, min, max).value_or(min);
}

Arguments::Pairs Arguments::pairs(std::string_view name) {
  Pairs pairs;
  if (!has(name)) return pairs;
  for (std::string_view pair : values_.at(name)) {
    size_t equals = pair.find('=');
    if (equals == 0 || equals == std::string_view::npos) {
      fail(fmt::format("{} needs the form NAME=VALUE, not '{}'", name, without_value(pair)));
    } else {
      pairs[std::string(pair.substr(0, equals))] = pair.substr(equals + 1);
    }
  }
  return pairs;
}

void Arguments::exclusive(const std::vector<std::string_view>& names) {
  std::string_view first;
  for (std::string_view name : names) {
    if (!has(name)) continue;
    if (!first.empty()) fail(fmt::format("{} and {} cannot be used together", first, name));
    first = name;
  }
}

void Arguments::fail(std::string message) {
  if (!error_) error_ = Error(ErrorCode::kInvalidArgument, std::move(message));
}

std::optional<std::string> Settings::text(const std::string& name) {
  auto entry = unread_.extract(name);
  if (!entry) return std::nullopt;
  return std::move(entry.mapped());
}

bool Settings::flag(const std::string& name, bool fallback) {
  std::optional<std::string> value = text(name);
  if (!value) return fallback;
  if (*value != "true" && *value != "false") {
    arguments_.fail(fmt::format("{} must be true or false, not '{}'", name, *value));
  }
  return *value == "true";
}

void Settings::finish() {
  if (!unread_.empty()) arguments_.fail(fmt::format("unknown {} '{}'", option_, unread_.begin()->first));
}

}  // namespace pelton::cli
