#include "tools/cli/connection/profiles.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <string_view>
#include <system_error>
#include <utility>

#include "client/config/properties_file.h"
#include "tools/cli/base/help.h"
#include "tools/cli/base/password.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/address_prefix.h"
#include "tools/cli/connection/client_properties.h"

namespace pelton::cli {
namespace {

constexpr std::pair<const char*, const char*> kPropertyVariables[] = {
    {"PELTON_BOOTSTRAP_SERVER", "bootstrap.servers"}, {"PELTON_SECURITY_PROTOCOL", "security.protocol"},
    {"PELTON_SASL_MECHANISM", "sasl.mechanism"},      {"PELTON_SASL_USERNAME", "sasl.username"},
    {"PELTON_SASL_PASSWORD", "sasl.password"},
};

std::string environment_value(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// Returns an empty string if the user has no home directory.
std::string profile_directory() {
  if (std::string base = environment_value("XDG_CONFIG_HOME"); base.starts_with('/')) return base + "/pelton/profiles";
  const std::string home = environment_value("HOME");
  return home.empty() ? "" : home + "/.config/pelton/profiles";
}

bool is_profile_name(std::string_view name) {
  return !name.empty() && name[0] != '.' &&
         std::ranges::all_of(name, [](unsigned char c) { return std::isalnum(c) || c == '-' || c == '_' || c == '.'; });
}

std::string profile_path(Arguments& arguments, const std::string& name) {
  if (!is_profile_name(name)) {
    arguments.fail(fmt::format("'{}' is not a profile name; use letters, digits, '-', '_' and inner dots", name));
  }
  if (profile_directory().empty()) arguments.fail("profiles need the variable HOME or XDG_CONFIG_HOME");
  return fmt::format("{}/{}.properties", profile_directory(), name);
}

std::string no_such_profile(const std::string& name) {
  const std::vector<std::string> names = profile_names();
  return fmt::format("profile '{}' does not exist in {}{}", name, profile_directory(),
                     suggestion(name, {names.begin(), names.end()}));
}

bool has_login(const std::string& path) {
  auto file = client::Properties::load(path);
  return file && std::ranges::any_of(file->entries(), [](const auto& entry) {
           return entry.first == "sasl.password" || entry.first == "sasl.jaas.config" ||
                  entry.first.starts_with("sasl.oauthbearer.");
         });
}

FileNotes add_profile(Arguments& arguments, const std::string& name, Arguments::Pairs& properties) {
  const std::string path = profile_path(arguments, name);
  if (::access(path.c_str(), F_OK) != 0 && errno == ENOENT) arguments.fail(no_such_profile(name));
  if (arguments.error()) return {};
  if (struct stat status{}; ::stat(path.c_str(), &status) == 0 && (status.st_mode & S_IROTH) != 0 && has_login(path)) {
    report(fmt::format("warning: all users can read the login in {}; set its mode to 600", path));
  }
  const std::string_view words[] = {"--command-config", path};
  Arguments with_file(Command{}, words);
  FileNotes notes = add_command_config(with_file, properties);
  if (with_file.error()) arguments.fail(with_file.error().message());
  // Otherwise, a command that was meant for this cluster would go to the default address.
  if (!properties.contains("bootstrap.servers")) arguments.fail(path + " does not set bootstrap.servers");
  return notes;
}

std::string escape_property(std::string_view text, bool is_name) {
  std::string escaped;
  for (char c : text) {
    if (static_cast<unsigned char>(c) < ' ') {
      escaped += fmt::format("\\u{:04x}", static_cast<int>(c));
      continue;
    }
    if (c == '\\' || ((is_name || escaped.empty()) && std::string_view(" =:#!").contains(c))) escaped += '\\';
    escaped += c;
  }
  return escaped;
}

std::string new_profile_text(Arguments& arguments) {
  Arguments::Pairs properties = with_canonical_names(arguments, arguments.pairs("--command-property"));
  if (arguments.has("--bootstrap-server")) properties["bootstrap.servers"] = arguments.text("--bootstrap-server");
  if (arguments.has("--sasl-password-file")) {
    properties["sasl.password"] = read_password_file(arguments, "--sasl-password-file");
  }
  if (arguments.has("--command-config")) {
    auto file = client::detail::load_properties_file(arguments.text("--command-config"));
    if (file) properties.insert(file->properties.entries().begin(), file->properties.entries().end());
    // The profile will not show that an escape has been replaced.
    if (file && !file->backslash_hint.empty()) report("warning: if the login fails, " + file->backslash_hint);
    if (!file) arguments.fail(file.error().message());
  } else if (!properties.contains("bootstrap.servers")) {
    arguments.fail("--bootstrap-server is required");
  }
  std::string text;
  for (auto& [name, value] : properties) {
    // A profile must work from any directory.
    const bool is_path = name.ends_with(".location") || name == "sasl.kerberos.keytab";
    if (std::error_code ignored; is_path && std::filesystem::exists(value, ignored)) {
      value = std::filesystem::absolute(value, ignored);
    }
    text += fmt::format("{}={}\n", escape_property(name, true), escape_property(value, false));
  }
  return text;
}

Error write_private_file(const std::string& path, std::string_view text) {
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file < 0 && errno == EEXIST) return {ErrorCode::kSystem, path + " exists already; edit or delete it"};
  if (file < 0) return stream_error("create " + path, errno);
  int code = write_all(file, text);
  if (code == 0 && ::fsync(file) != 0) code = errno;
  ::close(file);
  if (code == 0) return {};
  ::unlink(path.c_str());
  return stream_error("write " + path, code);
}

Error run_profile_create(Arguments& arguments) {
  const std::string name = arguments.required_text("--profile");
  const std::string path = profile_path(arguments, name);
  const std::string text = new_profile_text(arguments);
  if (arguments.error()) return arguments.error();
  std::error_code failure;
  std::filesystem::create_directories(profile_directory(), failure);
  if (failure) return stream_error("create " + profile_directory(), failure.value());
  if (Error error = write_private_file(path, text)) return error;
  // Reading the profile reports misspelt names now instead of at its first use.
  Arguments::Pairs properties;
  add_profile(arguments, name, properties);
  if (arguments.error()) {
    ::unlink(path.c_str());
    return arguments.error();
  }
  return print_outcome(arguments, JsonObject().bytes("profile", name).bytes("path", path),
                       fmt::format("Created profile {} in {}.", name, path));
}

Error run_profile_list(Arguments& arguments) {
  if (arguments.error()) return arguments.error();
  ResultTable rows{"profile", "bootstrap_servers", "path"};
  for (const std::string& name : profile_names()) {
    const std::string path = profile_path(arguments, name);
    auto file = client::Properties::load(path);
    if (!file) report("warning: " + file.error().message());
    std::string address;
    for (const char* key : {"metadata.broker.list", "bootstrap.servers"}) {
      if (file && file->entries().contains(key)) address = file->entries().at(key);
    }
    rows.add({name, address, path});
  }
  return rows.print(arguments);
}

Error run_profile_delete(Arguments& arguments) {
  const std::string name = arguments.required_text("--profile");
  const std::string path = profile_path(arguments, name);
  if (arguments.error()) return arguments.error();
  if (const int code = ::unlink(path.c_str()) == 0 ? 0 : errno; code != 0) {
    return code == ENOENT ? Error(ErrorCode::kSystem, no_such_profile(name)) : stream_error("delete " + path, code);
  }
  return print_outcome(arguments, JsonObject().bytes("profile", name), fmt::format("Deleted profile {}.", name));
}

}  // namespace

std::vector<std::string> profile_names() {
  std::set<std::string> names;
  std::error_code failure;
  for (std::filesystem::directory_iterator entry(profile_directory(), failure), end; !failure && entry != end;
       entry.increment(failure)) {
    const std::string name = entry->path().stem();
    if (entry->path().extension() == ".properties" && is_profile_name(name)) names.insert(name);
  }
  return {names.begin(), names.end()};
}

FileNotes add_stored_properties(Arguments& arguments, Arguments::Pairs& properties) {
  arguments.exclusive({"--profile", "--command-config"});
  // The environment may describe another cluster, whose login must not be sent to this one.
  if (arguments.has("--command-config")) return add_command_config(arguments, properties);
  if (arguments.has("--profile")) return add_profile(arguments, arguments.text("--profile"), properties);

  for (const auto& [variable, name] : kPropertyVariables) {
    if (std::string value = environment_value(variable); !value.empty()) properties.emplace(name, std::move(value));
  }
  const std::string profile = environment_value("PELTON_PROFILE");
  if (!profile.empty() && properties.contains("bootstrap.servers") && has_login(profile_path(arguments, profile))) {
    arguments.fail(
        fmt::format("PELTON_PROFILE={0} has a login, and the address is set elsewhere; add --profile {0} and -b to "
                    "send the login there, or unset the variable",
                    profile));
  }
  FileNotes notes = profile.empty() ? FileNotes() : add_profile(arguments, profile, properties);
  if (properties.contains("security.protocol")) return notes;
  const Protection prefixed = requested_protection(properties);
  if (!environment_value("PELTON_SASL_USERNAME").empty() && !prefixed.sasl) {
    arguments.fail("PELTON_SASL_USERNAME needs PELTON_SECURITY_PROTOCOL=SASL_SSL or SASL_PLAINTEXT");
  } else if (std::getenv("PELTON_SECURITY_PROTOCOL") != nullptr && prefixed == Protection()) {
    report("warning: PELTON_SECURITY_PROTOCOL is empty, so the connection uses PLAINTEXT");
  }
  return notes;
}

Command profile_list_command() {
  return {
      .name = "profile list",
      .summary = "List the saved profiles.",
      .options = {kJsonLinesOption},
      .run = run_profile_list,
      .offline = true,
  };
}

Command profile_create_command() {
  return {
      .name = "profile create",
      .summary = "Save an address and a login under a name.",
      .positional = "--profile",
      .options =
          {
              {"--profile", "NAME", "The profile to create."},
              {"--bootstrap-server", "HOST:PORT", "The brokers, separated by commas."},
              {"--command-config", "FILE", "Copy the client properties of this file."},
              {"--command-property", "NAME=VALUE", "Save a client property.", true},
              {"--sasl-password-file", "FILE", "Save the first line of this file as sasl.password, unencrypted."},
              kJsonLinesOption,
          },
      .notes = R"(Select a profile with --profile NAME or PELTON_PROFILE=NAME. These variables override the latter:
  PELTON_BOOTSTRAP_SERVER   PELTON_SECURITY_PROTOCOL
  PELTON_SASL_MECHANISM     PELTON_SASL_USERNAME       PELTON_SASL_PASSWORD
A command with --profile or --command-config ignores all of the variables.

Example:
  pelton-cli profile create staging -b kafka.example.com:9093 -X security.protocol=SASL_SSL \
      -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=alice --sasl-password-file alice.password)",
      .run = run_profile_create,
      .offline = true,
  };
}

Command profile_delete_command() {
  return {
      .name = "profile delete",
      .summary = "Delete a profile.",
      .positional = "--profile",
      .options = {{"--profile", "NAME", "The profile to delete."}, kJsonLinesOption},
      .run = run_profile_delete,
      .offline = true,
  };
}

}  // namespace pelton::cli
