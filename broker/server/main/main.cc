// pelton: starts the broker. See --help.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include "broker/api/services/services.h"
#include "broker/core/common/descriptors.h"
#include "broker/core/common/shutdown_progress.h"
#include "broker/core/config/direct_listeners.h"
#include "broker/core/config/load_config.h"
#include "broker/core/config/resources.h"
#include "broker/monitoring/metrics/liveness.h"
#include "broker/network/listener/tls_watch.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/peer/peer_shard.h"
#include "broker/security/kerberos/provider.h"
#include "broker/security/oauth/oauthbearer.h"
#include "broker/security/sasl/sasl_shard.h"
#include "broker/server/crash/crash_handler.h"
#include "broker/server/main/kept_journals.h"
#include "broker/server/main/server.h"
#include "broker/server/service/check_config.h"
#include "broker/server/service/command_line.h"
#include "broker/server/service/directory_owners.h"
#include "broker/server/service/io_backend.h"
#include "broker/server/service/memory_guard.h"
#include "broker/server/service/own_addresses.h"
#include "broker/server/service/program_output.h"
#include "broker/server/service/start_signals.h"
#include "broker/server/service/startup_deadline.h"
#include "broker/server/service/supervision.h"
#include "broker/server/service/systemd_notify.h"
#include "broker/server/service/version.h"
#include "reactor/base/event_log.h"
#include "reactor/base/log.h"
#include "reactor/base/log_format.h"
#include "reactor/base/printable.h"
#include "reactor/base/version.h"
#include "reactor/linux/standard_streams.h"

namespace pelton::broker {
namespace {

// One file operation of the shutdown, such as the sync of a large segment, may take this long.
constexpr auto kStopPatience = std::chrono::seconds(30);

LogLevel level_of(const std::string& name) {
  if (name == "trace") return LogLevel::kTrace;
  if (name == "debug") return LogLevel::kDebug;
  if (name == "warn") return LogLevel::kWarn;
  if (name == "error") return LogLevel::kError;
  return LogLevel::kInfo;
}

std::string explain_thread_failure(const std::string& threads, int error) {
  return fmt::format(
      "cannot start {}: {}; raise the limit on threads (ulimit -u, systemd TasksMax=, the container's pids limit) or "
      "lower pelton.shards",
      threads, to_string(SysError{error}));
}

// Ends the process if the shutdown gets stuck, once the returned flag is set. The thread starts with the broker,
// because the process may be at its thread limit later.
std::shared_ptr<std::atomic<bool>> start_shutdown_watchdog(const SystemdNotify& manager) {
  auto stopping = std::make_shared<std::atomic<bool>>(false);
  std::thread([manager, stopping] {
    stopping->wait(false);
    // The margin lets the broker report a stuck shutdown before the service manager kills it.
    auto extend = [&manager] { manager.extend_timeout(kStopPatience + kStopPatience / 2); };
    ShutdownProgress::of_process().wait_until_stuck(kStopPatience, extend);
    // A full pipe on stderr may be the reason why the shutdown is stuck.
    pollfd output{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
    if (poll(&output, 1, 0) == 1) {
      log_fatal(fmt::format(
          "pelton: the shutdown made no progress for {} s; exiting, the next startup will run recovery; check the "
          "disks of the log directories",
          kStopPatience.count()));
    }
    _exit(kExitUnclean);
  }).detach();
  return stopping;
}

// As if somebody had: the thread that waits for signals gets it.
void ask_to_stop() { kill(getpid(), SIGTERM); }

void log_start_up(const Server& server, const ShardIos& ios, int64_t started_ms) {
  log_info("pelton {} node.id={} cluster.id={} data={} shards={} ready in {} ms using {}", project_version(),
           server.config().node_id, server.log_dirs().cluster_id(), fmt::join(server.config().log_dirs, ","),
           server.config().shards, started_ms, ios.backend);
  log_info("{}: {}", ios.backend, ios.features);
  for (const std::string& line : describe_resources(server.config())) log_info("{}", line);
  // The container image sets the text that Testcontainers waits for. It must appear at every log level.
  if (const char* message = std::getenv("PELTON_READY_MESSAGE")) {
    log_line(std::max(log_level(), LogLevel::kInfo), message);
  }
}

// Every thread inherits the mask: only the one that waits takes signals.
sigset_t block_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  // The terminal is gone. nohup leaves it ignored, and a blocked signal would come all the same.
  struct sigaction hangup{};
  if (sigaction(SIGHUP, nullptr, &hangup) == 0 && hangup.sa_handler != SIG_IGN) sigaddset(&signals, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  return signals;
}

// Waits while a member joins its cluster. Returns false if a signal or a failure ends the wait.
bool await_ready(const Server& server, const sigset_t& signals, const SystemdNotify& manager) {
  constexpr timespec kPoll{.tv_sec = 0, .tv_nsec = 10'000'000};
  if (!server.ready()) manager.status(fmt::format("Joining cluster {}", server.log_dirs().cluster_id()));
  while (!server.ready()) {
    if (sigtimedwait(&signals, nullptr, &kPoll) >= 0) return false;
  }
  return true;
}

int serve(BrokerConfig config, const std::vector<std::string>& notices) {
  auto started = std::chrono::steady_clock::now();
  sigset_t signals = block_signals();
  grow_descriptor_table();
  std::optional<StartSignals> start_signals(std::in_place, signals);
  SystemdNotify manager = SystemdNotify::from_environment();
  const auto stopping = start_shutdown_watchdog(manager);
  log_set_format(config.log_format == "json" ? LogFormat::kJson : LogFormat::kText);
  log_start(level_of(config.log_level));
  start_event_log();
  for (const std::string& notice : notices) log_warn("{}", notice);
  std::optional<StartupDeadline> startup_deadline(std::in_place, config.max_startup_time_ms, [] {
    log_fatal("pelton: startup took longer than server.max.startup.time.ms; raise or remove that key");
    _exit(kExitStart);
  });

  for (const std::string& warning : warn_about_running_as_root(config)) log_warn("{}", warning);
  for (const std::string& warning : fit_to_limits(config)) log_warn("{}", warning);
  if (auto enough = raise_descriptor_limit(static_cast<size_t>(config.shards), config.remote.enabled); !enough) {
    log_fatal("pelton: " + enough.error());
    return kExitStart;
  }
  if (auto sound = check_direct_listeners(config); !sound) {
    log_fatal("pelton: " + sound.error());
    return kExitConfig;
  }
  auto tls = load_tls_at_start(config);
  if (!tls) {
    log_fatal("pelton: " + tls.error());
    return kExitConfig;
  }
  auto sasl_setup = sasl::SaslSetup::load(config, &oauth::make_oauthbearer, kerberos::make_provider(config));
  if (!sasl_setup) {
    log_fatal("pelton: " + sasl_setup.error());
    return kExitConfig;
  }
  auto peer_settings = load_peer_settings(config, **sasl_setup);
  if (!peer_settings) {
    log_fatal("pelton: " + peer_settings.error());
    return kExitConfig;
  }
  auto fail = [](const std::string& why) {
    log_error("{}", why);
    stop_event_log();
    log_stop();
    return kExitStart;
  };
  if (auto prepared = prepare_addresses(config); !prepared) return fail(prepared.error());
  auto ios = make_shard_ios(config);
  if (!ios) return fail(ios.error());
  std::vector<Io*> io_pointers;
  for (auto& io : ios->ios) io_pointers.push_back(io.get());
  auto server = Server::open(config, io_pointers, {.give_up = &ask_to_stop});
  if (!server) return fail(server.error());
  (*server)->use_tls(std::move(*tls));
  for (Shard* shard : (*server)->shards()) {
    BrokerShard& here = (*server)->shard(shard->id());
    here.services->sasl.use(*sasl_setup);
    if (config.cluster.enabled) (*server)->peers(shard->id()).security().start(*peer_settings);
  }
  // Accepts are pending from here on, which the shards alone could take back: no destructors.
  auto give_up = [&fail](const std::string& why) { _exit(fail(why)); };
  if (auto listening = (*server)->listen(); !listening) give_up(listening.error());
  if (auto listening = (*server)->listen_metrics(project_version()); !listening) give_up(listening.error());
  if ((*server)->ready()) startup_deadline.reset();
  start_signals.reset();  // who has had an answer may ask for an orderly stop
  std::optional<MemoryGuard> memory_guard;
  if (const auto limit = host_limits().cgroup_memory) memory_guard.emplace((*server)->shard(kCatalogShard), *limit);
  std::unique_ptr<ShardThreads> threads;
  if (Status running = ShardThreads::start((*server)->shards(), config.pin_shards, threads); !running)
    give_up(explain_thread_failure(fmt::format("the threads of {} shards", config.shards), running.error().code));
  // Until the process ends: a shard may answer as long as its thread runs.
  Liveness liveness((*server)->shards());
  bool ready = await_ready(**server, signals, manager);
  startup_deadline.reset();
  if (ready) {
    auto took = std::chrono::steady_clock::now() - started;
    log_start_up(**server, *ios, std::chrono::duration_cast<std::chrono::milliseconds>(took).count());
    manager.ready(fmt::format("Ready; cluster {}, {} shards", (*server)->log_dirs().cluster_id(), config.shards));
    std::optional<HangGuard> guard;
    if (ClientSockets* sockets = (*server)->shard(kCatalogShard).services->connections.client_sockets()) {
      const auto session = [&server, own_ms = config.cluster.session_timeout_ms] {
        const int32_t known_ms = (*server)->session_timeout_ms();
        return std::chrono::milliseconds(known_ms > 0 ? known_ms : own_ms);
      };
      guard.emplace(*sockets, session, [&server] { return (*server)->has_controller(); });
    }
    supervise(signals, manager, liveness, guard ? &*guard : nullptr);
  }
  manager.stopping();
  (*server)->request_stop();
  *stopping = true;
  stopping->notify_one();
  threads->join();
  (*server)->end_stall_log();
  warn_about_kept_journals(io_pointers.front()->files(), (*server)->log_dirs());
  bool clean = (*server)->stopped_clean();
  log_info("Stopped{}", clean ? "" : "; the next startup will run recovery");
  stop_event_log();
  log_stop();
  // Shards are gone and everything is written: nothing is left that a destructor must do.
  if (!(*server)->failure().empty()) _exit(kExitStart);
  _exit(clean ? 0 : kExitUnclean);
}

int run(int argc, char** argv) {
  posix::prepare_streams();
#ifndef PELTON_SANITIZED  // The sanitizers write their own reports.
  install_crash_handler(version_with_commit());
#endif
  auto command = read_command_line(argc, argv, version_with_commit());
  if (!command) return finish_output(command.error());
  if (command->check_config) return finish_output(check_config(*command));
  std::vector<std::string> notices;
  auto config = load_config(command->sources, notices);
  if (!config) {
    for (const std::string& error : config.error()) print_to_stderr(fmt::format("pelton: {}\n", printable(error)));
    return kExitConfig;
  }
  kerberos::select_krb5_conf(config->layers);
  try {
    return serve(std::move(*config), notices);
  } catch (const std::system_error& error) {
    // This is how std::thread reports a thread limit, also inside the logging library.
    if (error.code() != std::errc::resource_unavailable_try_again) throw;
    log_fatal("pelton: " + explain_thread_failure("a thread", error.code().value()));
    _exit(kExitStart);
  }
}

}  // namespace
}  // namespace pelton::broker

int main(int argc, char** argv) { return pelton::broker::run(argc, argv); }
