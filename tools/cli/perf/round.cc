#include "tools/cli/perf/round.h"

#include <fmt/format.h>

#include <list>
#include <mutex>
#include <thread>
#include <utility>

#include "tools/cli/perf/cpu_meter.h"
#include "tools/cli/perf/reader.h"
#include "tools/cli/perf/scratch_topic.h"
#include "tools/cli/perf/writer.h"

namespace pelton::cli::perf {
namespace {

// Runs the threads of one phase. The first error stops all of them.
class PhaseRun {
 public:
  PhaseRun(Clients clients, const Load& load, std::string topic, Ledger& ledger)
      : clients_(std::move(clients)), load_(load), topic_(std::move(topic)), ledger_(ledger) {}

  Error produce(PhaseResult& result) {
    if (Error error = add(writers_, load_.producers, &Clients::producer)) return error;
    return run(load_.throughput, result);
  }

  Error consume(PhaseResult& result) {
    // A fetch that waits at the end of the topic would delay the next pass.
    clients_.set("fetch.max.wait.ms", "1");
    if (Error error = add(readers_, load_.consumers, &Clients::consumer)) return error;
    return run(0, result);
  }

  Error latency(PhaseResult& result, Latencies& end_to_end) {
    clients_.set_default("linger.ms", "0");
    if (Error error = add(writers_, load_.producers, &Clients::producer)) return error;
    if (Error error = add(readers_, load_.consumers, &Clients::consumer)) return error;
    if (Error error = run(load_.rate, result)) return error;
    end_to_end = total(readers_).latencies;
    Latencies delays;
    for (const Writer& writer : writers_) delays.add(writer.wakeup_delays());
    if (delays.percentile_ms(990) > end_to_end.percentile_ms(990) / 2) result.client_limited = true;
    return {};
  }

 private:
  static constexpr double kSaturated = 0.9;

  template <class Worker, class Client>
  Error add(std::list<Worker>& workers, int64_t count, Expected<Client> (Clients::*create)()) {
    for (int64_t i = 0; i < count && !interrupted(); ++i) {
      auto created = (clients_.*create)();
      if (!created) return created.error();
      Error error = workers.emplace_back(std::move(*created), load_, topic_, i).prepare();
      if (error && !interrupted()) return error;
    }
    return {};
  }

  template <class Worker>
  static Counts total(const std::list<Worker>& workers) {
    Counts sum;
    for (const Worker& worker : workers) sum.add(worker.counts());
    return sum;
  }

  Error run(int64_t rate, PhaseResult& result) {
    const CpuMeter meter;
    Phase phase(load_);
    std::mutex mutex;
    Error failure;
    // Each thread reads the meter, because its CPU times disappear when it ends.
    auto finish = [&](const Error& error) {
      std::lock_guard lock(mutex);
      if (error && !phase.failed.exchange(true)) failure = error;
      if (meter.busiest_thread() >= kSaturated) result.client_limited = true;
    };
    std::list<std::jthread> reading;
    std::list<std::jthread> writing;
    for (Reader& reader : readers_) {
      reading.emplace_back([&] { finish(rate > 0 ? reader.follow(phase, ledger_) : reader.replay(phase, ledger_)); });
    }
    for (Writer& writer : writers_) writing.emplace_back([&] { finish(writer.run(phase, rate)); });
    writing.clear();
    if (!ledger_.complete) complete_ledger();
    reading.clear();
    if (interrupted()) return {};
    if (failure) return failure;

    const Counts counts = readers_.empty() ? total(writers_) : total(readers_);
    if (counts.records == 0) {
      return {ErrorCode::kInvalidArgument, "no record followed the warm-up; raise --duration or --max-size"};
    }
    result.records = counts.records;
    result.size_limited = phase.topic_full;
    // A schedule includes the pause after its last record.
    const Duration scheduled = rate > 0 && !result.size_limited ? load_.duration : Duration(1);
    result.seconds = to_seconds(std::max(counts.last - phase.measured_from.load(), scheduled));
    result.records_per_second = static_cast<double>(counts.records) / result.seconds;
    result.mib_per_second = result.records_per_second * static_cast<double>(load_.record_size) / (1 << 20);
    result.client_cores = meter.cores();
    return {};
  }

  void complete_ledger() {
    ledger_.partitions.resize(static_cast<size_t>(load_.topic.partitions));
    for (const Writer& writer : writers_) {
      for (size_t i = 0; i < ledger_.partitions.size(); ++i) ledger_.partitions[i].add(writer.tallies()[i]);
    }
    ledger_.complete = true;
  }

  Clients clients_;
  const Load& load_;
  std::string topic_;
  Ledger& ledger_;
  std::list<Writer> writers_;
  std::list<Reader> readers_;
};

Arguments::Pairs read_settings(const Clients& clients, client::Admin& admin, const client::TopicDescription& topic) {
  // The load does not need the DescribeConfigs permission.
  Arguments::Pairs settings = {
      {"flush.messages", "unknown"}, {"flush.ms", "unknown"}, {"min.insync.replicas", "unknown"}};
  if (auto entries = admin.describe_configs({.name = topic.name})) {
    for (const client::ConfigEntry& entry : *entries) {
      if (!entry.value || !settings.contains(entry.name)) continue;
      settings[entry.name] = parse_integer(*entry.value) == INT64_MAX ? "never" : *entry.value;
    }
  }
  if (!topic.partitions.empty()) settings["replication.factor"] = std::to_string(topic.partitions[0].replicas.size());
  settings["acks"] = clients.get("acks") == "1" ? "1" : "all";
  for (const char* name : {"batch.size", "compression.type", "enable.idempotence", "linger.ms"}) {
    if (!clients.get(name).empty()) settings[name] = clients.get(name);
  }
  return settings;
}

}  // namespace

Expected<Round> run_round(const Clients& clients, client::Admin& admin, const Load& load, const std::string& title) {
  Round round;
  auto progress = [&](const std::string& text) {
    if (!interrupted()) report(fmt::format("{}: {}", title, text));
  };
  if (load.latency_only) {
    progress("measuring latency");
  } else {
    progress("producing");
    Error failure = with_scratch_topic(admin, load, [&](const client::TopicDescription& topic) {
      Ledger ledger;
      if (Error error = PhaseRun(clients, load, topic.name, ledger).produce(round.produce)) return error;
      if (interrupted()) return Error();
      progress(fmt::format("produced {:.1f} MiB/s; consuming", round.produce.mib_per_second));
      return PhaseRun(clients, load, topic.name, ledger).consume(round.consume);
    });
    if (failure) return failure;
    progress(fmt::format("consumed {:.1f} MiB/s; measuring latency", round.consume.mib_per_second));
  }
  Error failure = with_scratch_topic(admin, load, [&](const client::TopicDescription& topic) {
    Ledger ledger;
    Error error = PhaseRun(clients, load, topic.name, ledger).latency(round.latency, round.end_to_end);
    if (!error && !interrupted()) round.settings = read_settings(clients, admin, topic);
    return error;
  });
  if (failure) return failure;
  return round;
}

}  // namespace pelton::cli::perf
