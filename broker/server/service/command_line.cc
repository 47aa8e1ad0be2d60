#include "broker/server/service/command_line.h"

#include <cerrno>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "broker/core/config/misplaced_secret.h"
#include "broker/server/service/program_output.h"
#include "reactor/base/result.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxFileBytes = 16 << 20;

// A pipe too, as a shell gives it for <(...).
Status read_file(const std::string& path, std::string& text) {
  std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen(path.c_str(), "rb"), &std::fclose);
  if (file == nullptr) return std::unexpected(SysError{errno});
  char piece[4096];
  while (size_t got = std::fread(piece, 1, sizeof piece, file.get())) {
    text.append(piece, got);
    if (text.size() > kMaxFileBytes) return std::unexpected(SysError{EFBIG});
  }
  if (std::ferror(file.get()) != 0) return std::unexpected(SysError{errno});
  return {};
}

// Replaces each argument that may hold a password with its position.
std::string without_secrets(std::string message, int argc, char** argv) {
  // The longest goes first, because an argument may contain another.
  std::multimap<size_t, int, std::greater<>> by_length;
  for (int i = 1; i < argc; ++i) {
    if (may_be_misplaced_secret(argv[i])) by_length.emplace(std::string_view(argv[i]).size(), i);
  }
  for (const auto& [length, i] : by_length) {
    std::string_view argument = argv[i];
    std::string position = fmt::format("[argument {}, hidden]", i);
    for (size_t at = message.find(argument); at != std::string::npos; at = message.find(argument, at + position.size()))
      message.replace(at, argument.size(), position);
  }
  return message;
}

}  // namespace

std::expected<CommandLine, int> read_command_line(int argc, char** argv, const std::string& version) {
  CommandLine command;
  ConfigSources& sources = command.sources;
  CLI::App app{"Pelton: a low-latency broker that speaks Apache Kafka's protocol.", "pelton"};
  app.set_version_flag("--version", "pelton " + version);
  app.add_option("server.properties", sources.file_name,
                 "Configuration file with Apache Kafka's keys (optional)");
  app.add_option("--override", sources.overrides, "Set a key: key=value (may be repeated)")
      ->allow_extra_args(false);
  app.add_flag("--check-config", command.check_config,
               "Print the effective settings, check them and this machine, and exit without changing anything");
  app.add_flag("--brief", command.brief, "Print only errors, warnings and advice on tuning this machine")
      ->needs("--check-config");
  app.add_flag("--test-store", command.test_store,
               "Also write, read and delete one object in the store of tiered storage; exit with 1 if that fails")
      ->needs("--check-config");
  app.add_flag("--test-disk", command.test_disk,
               "Also measure durable writes in each log directory, within 30 s; the broker must be stopped")
      ->needs("--check-config");
  app.footer(
      "Configuration is read from the file, then from KAFKA_* environment variables\n"
      "(KAFKA_LOG_DIRS or KAFKA_CFG_LOG_DIRS sets log.dirs), then from --override.\n"
      "Later sources take precedence.\n"
      "\n"
      "Defaults:\n"
      "  listeners=PLAINTEXT://:9092             port 9092 on all interfaces\n"
      "  log.dirs=pelton-data                    data directory, in the working directory;\n"
      "                                          created if missing and formatted if empty\n"
      "  pelton.metrics.listener=127.0.0.1:9404  HTTP: /metrics, /health and /ready\n"
      "\n"
      "Example:\n"
      "  pelton --override listeners=PLAINTEXT://127.0.0.1:9092 --override log.dirs=/tmp/pelton\n"
      "\n"
      "Exit codes:\n"
      "  0  clean shutdown (SIGTERM or SIGINT), --help, --version, or a passed --check-config\n"
      "  1  startup failed, for example because a port or the data directory cannot be used\n"
      "  2  invalid configuration or command line\n"
      "  3  unclean shutdown; the next startup will run recovery\n"
      "--check-config exits with 1 or 2 if it finds that startup would, and with 1 if a test\n"
      "fails, the files of a partition belong to another user, or the report cannot be written.");
  app.failure_message([&](const CLI::App* failed, const CLI::Error& error) {
    return without_secrets(CLI::FailureMessage::simple(failed, error), argc, argv);
  });
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    std::ostringstream help;
    const int code = app.exit(error, help) == 0 ? 0 : kExitConfig;
    print_to_stdout(help.str());
    return std::unexpected(code);
  }
  for (char** each = environ; *each != nullptr; ++each) sources.environment.emplace_back(*each);
  if (sources.file_name.empty()) {
    // `pelton "$FILE"` passes an empty name if the variable is not set.
    if (app.count("server.properties") > 0)
      print_to_stderr("pelton: warning: the name of the configuration file is empty, so no file is read\n");
    return command;
  }
  if (Status read = read_file(sources.file_name, sources.file_text); !read) {
    print_to_stderr(fmt::format("pelton: cannot read {}: {}\n", without_secrets(sources.file_name, argc, argv),
                                to_string(read.error())));
    return std::unexpected(kExitConfig);
  }
  return command;
}

}  // namespace pelton::broker
