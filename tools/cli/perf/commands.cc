#include "tools/cli/perf/commands.h"

#include <fmt/format.h>
#include <strings.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <list>
#include <memory>
#include <system_error>
#include <utility>

#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/client_properties.h"
#include "tools/cli/connection/profiles.h"
#include "tools/cli/perf/render.h"
#include "tools/cli/perf/target.h"
#include "tools/cli/perf/tls_observer.h"
#include "tools/cli/rules/perf_rounds.h"

namespace pelton::cli::perf {
namespace {

class Comparison {
 public:
  Comparison(Arguments& arguments, size_t sides) : arguments_(arguments), load_(arguments, sides) {}

  // Checks the side's properties and its connection, so that a mistake shows before any load. `options` must stay
  // valid until run() returns.
  Error add_side(const std::string& label, Arguments& options) {
    if (arguments_.error()) return arguments_.error();
    Clients& clients = clients_.emplace_back(options);
    clients.set("auto.offset.reset", "earliest");
    clients.set_default("security.protocol", "PLAINTEXT");
    const auto& tls = tls_.emplace_back(std::make_shared<TlsObserver>());
    clients.observe_log([tls](client::LogLevel, std::string_view message) { tls->on_log_message(message); });
    if (clients.get("acks") == "0") options.fail("this measurement needs acknowledgements, so acks must be 1 or all");
    const std::string address = clients.get("bootstrap.servers");
    if (auto producer = clients.producer(); !producer) return producer.error();
    if (auto consumer = clients.consumer(); !consumer) return consumer.error();
    auto admin = clients.admin_with_timeout(30'000);
    if (!admin) return admin.error();
    admins_.push_back(std::move(*admin));
    sides_.push_back({label.empty() ? address : label, address, clients.get("security.protocol")});
    return {};
  }

  Error run() {
    if (Error error = check_page_writable()) return error;
    catch_interrupts();
    PerfClock::calibrate();
    const Origin origin = Origin::now();
    Error failure = run_rounds();
    const size_t complete = std::min(sides_.front().rounds.size(), sides_.back().rounds.size());
    if (interrupted()) report(fmt::format("interrupted after {} of {} rounds", complete, load_.rounds));
    if (complete == 0) return failure;
    for (size_t i = 0; i < sides_.size(); ++i) {
      sides_[i].rounds.resize(complete);
      sides_[i].tls_version = tls_[i]->versions();
      sides_[i].tls_cipher = tls_[i]->ciphers();
    }
    Summary summary = summarize(origin, load_, sides_);
    if (failure) summary.notes.push_back("The run failed in " + failure.message());
    Error written = write_page(render_html(summary), std::ios::trunc);
    Error printed = print(arguments_.has("--json") ? render_json(summary, load_, sides_) : render_text(summary));
    return failure ? failure : written ? written : printed;
  }

 private:
  Error run_rounds() {
    for (int64_t number = 1; number <= load_.rounds; ++number) {
      for (size_t position = 0; position < sides_.size(); ++position) {
        const size_t i = side_at(sides_.size(), number - 1, position);
        const std::string title = fmt::format("round {} of {}, {}", number, load_.rounds, sides_[i].label);
        auto round = run_round(clients_[i], admins_[i], load_, title);
        if (!round) return {round.error().code(), fmt::format("{}: {}", title, round.error().message())};
        if (interrupted()) return {};
        sides_[i].rounds.push_back(std::move(*round));
      }
    }
    return {};
  }

  // A run without a result must neither change an earlier page nor leave an empty one.
  [[nodiscard]] Error check_page_writable() const {
    const std::filesystem::path path = arguments_.text("--html");
    std::error_code ignored;
    const bool absent = std::filesystem::symlink_status(path, ignored).type() == std::filesystem::file_type::not_found;
    Error error = write_page("", std::ios::app);
    if (absent) std::filesystem::remove(path, ignored);
    return error;
  }

  [[nodiscard]] Error write_page(std::string_view html, std::ios::openmode mode) const {
    const std::string path = arguments_.text("--html");
    if (path.empty() || std::ofstream(path, mode) << html << std::flush) return {};
    return stream_error("write " + path, errno);
  }

  Arguments& arguments_;
  Load load_;
  std::vector<Side> sides_;  // The next three members have one element for each side.
  std::vector<std::shared_ptr<TlsObserver>> tls_;
  std::vector<Clients> clients_;
  std::vector<client::Admin> admins_;
};

Error run_single(Arguments& arguments) {
  Comparison comparison(arguments, 1);
  if (Error error = comparison.add_side("", arguments)) return error;
  return comparison.run();
}

// `options` is a copy, because add_side() reports the mistakes in them.
void report_overridden_protocol(Arguments options, const Target& target) {
  Arguments::Pairs properties = with_canonical_names(options, options.pairs("--command-property"));
  (void)add_stored_properties(options, properties);
  const std::string& configured = properties["security.protocol"];
  if (configured.empty() || ::strcasecmp(configured.c_str(), target.protocol.c_str()) == 0) return;
  report(fmt::format("{}: using {}, because a target's prefix overrides security.protocol={}", target.label,
                     target.protocol, configured));
}

Error run_compare(Arguments& arguments) {
  if (arguments.texts("--target").size() < 2) arguments.fail("name at least two targets, or use 'perf run'");
  if (arguments.has("--bootstrap-server")) arguments.fail("name each address as a target, without --bootstrap-server");
  if (arguments.error()) return arguments.error();
  std::list<Target> targets;
  std::list<Arguments> options;
  Comparison comparison(arguments, arguments.texts("--target").size());
  for (const std::string& text : arguments.texts("--target")) {
    const Target& target = targets.emplace_back(parse_target(arguments, text));
    if (!target.protocol.empty()) report_overridden_protocol(arguments, target);
    const std::vector<std::string_view> words(target.options.begin(), target.options.end());
    if (Error error = comparison.add_side(target.label, options.emplace_back(Command{}, words))) {
      const std::string message = fmt::format("{}: {}", target.label, error.message());
      if (options.back().error()) arguments.fail(message);
      return {error.code(), message};
    }
  }
  return comparison.run();
}

std::vector<Option> with_load_options(std::vector<Option> options) {
  for (const Option& option : Load::options()) options.push_back(option);
  options.push_back({"--json", "", "Print the result as a JSON object."});
  options.push_back({"--html", "FILE", "Also write the result as a self-contained page."});
  return options;
}

}  // namespace

Command run_command() {
  return {
      .name = "perf run",
      .summary = "Measure throughput and end-to-end latency on temporary topics.",
      .options = with_load_options({}),
      .run = run_single,
  };
}

Command compare_command() {
  return {
      .name = "perf compare",
      .summary = "Compare listeners or clusters under the same load.",
      .positional = "--target",
      .options = with_load_options({{"--target", "TARGET", "An address, a profile or a properties file.", true}}),
      .notes =
          "A target is [PROTOCOL://]HOST:PORT, a profile, or a path with a slash. LABEL= before it names its "
          "column.\n\n"
          "Example:\n"
          "  pelton-cli perf compare plain=broker:9092 tls=SSL://broker:9093 -X ssl.ca.location=ca.pem",
      .run = run_compare,
  };
}

}  // namespace pelton::cli::perf
