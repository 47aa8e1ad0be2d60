#include "tools/cli/connection/first_contact.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "tools/cli/base/format.h"
#include "tools/cli/connection/client_properties.h"

namespace pelton::cli {
namespace {

constexpr const char* kFirstContactTimeoutMs = "5000";
constexpr std::chrono::seconds kSlowServerGrace{1};
// Each probe has two threads, so the addresses of a longer list share the probes.
constexpr size_t kMaxProbes = 16;

struct ContactProbe {
  std::string servers;
  std::optional<Error> result;
  bool silent = true;
  std::optional<client::Admin> admin;

  [[nodiscard]] bool finished() const { return result.has_value(); }
  // An error code from the broker is a response too.
  [[nodiscard]] bool responded() const { return result && result->code() >= ErrorCode::kUnknownServerError; }
};

std::vector<ContactProbe> probes_for(std::string_view list) {
  std::vector<std::string> servers = comma_separated(list);
  std::erase(servers, "");
  std::vector<ContactProbe> probes(std::clamp<size_t>(servers.size(), 1, kMaxProbes));
  for (size_t i = 0; i < servers.size(); ++i) {
    probes[i % kMaxProbes].servers += (i < kMaxProbes ? "" : ",") + servers[i];
  }
  return probes;
}

// A refused login explains more than the timeout of another address.
Error contact_failure(const std::vector<ContactProbe>& probes) {
  Error failure;
  for (const ContactProbe& probe : probes) {
    if (probe.result && (!failure || probe.result->code() == ErrorCode::kAuthentication)) failure = *probe.result;
  }
  return failure;
}

// The log sink of the client that is returned outlives the probes, so it shares this state.
struct ContactSignal {
  std::mutex mutex;  // It also guards `result` and `silent` of each probe.
  std::condition_variable changed;
  bool listening = false;
};

// A client logs a refused connection and then retries, so only its log shows that the address is not silent.
client::LogSink failure_listener(std::shared_ptr<ContactSignal> signal, ContactProbe& probe) {
  return [signal = std::move(signal), &probe](client::LogLevel level, std::string_view) {
    std::lock_guard lock(signal->mutex);
    if (!signal->listening || level < client::LogLevel::kWarn) return;
    probe.silent = false;
    signal->changed.notify_all();
  };
}

void run_contact_probe(ContactSignal& signal, ContactProbe& probe) {
  // This is the cheapest request, and it needs no permission.
  Error result = probe.admin->list_brokers().error();
  std::lock_guard lock(signal.mutex);
  if (!signal.listening) return;
  probe.silent &= result.code() == ErrorCode::kTimedOut;
  probe.result = std::move(result);
  signal.changed.notify_all();
}

void run_contact_probes(ContactSignal& signal, std::vector<ContactProbe>& probes) {
  std::vector<std::jthread> threads;
  threads.reserve(probes.size());
  std::unique_lock lock(signal.mutex);
  signal.listening = true;
  for (ContactProbe& probe : probes) threads.emplace_back(run_contact_probe, std::ref(signal), std::ref(probe));
  auto finished = [&] { return std::ranges::all_of(probes, &ContactProbe::finished); };
  signal.changed.wait(lock, [&] { return finished() || std::ranges::any_of(probes, &ContactProbe::responded); });
  signal.changed.wait_for(lock, kSlowServerGrace,
                          [&] { return finished() || std::ranges::none_of(probes, &ContactProbe::silent); });
  signal.listening = false;
  lock.unlock();
  for (ContactProbe& probe : probes) {
    if (!probe.finished()) probe.admin->close();
  }
}

}  // namespace

Expected<FirstContact> make_first_contact(Arguments::Pairs properties) {
  properties.emplace("default.api.timeout.ms", kFirstContactTimeoutMs);
  properties["request.timeout.ms"] = properties["default.api.timeout.ms"];
  auto signal = std::make_shared<ContactSignal>();
  std::vector<ContactProbe> probes = probes_for(properties["bootstrap.servers"]);
  for (ContactProbe& probe : probes) {
    properties["bootstrap.servers"] = probe.servers;
    auto admin = client::Admin::create(properties_for(ClientKind::kAdmin, properties),
                                       client::AdminOptions{.log = failure_listener(signal, probe)});
    if (!admin) return FirstContact();
    probe.admin = std::move(*admin);
  }
  run_contact_probes(*signal, probes);
  auto winner = std::ranges::find_if(probes, &ContactProbe::responded);
  if (winner == probes.end()) return contact_failure(probes);
  FirstContact contact{.admin = std::move(winner->admin)};
  for (const ContactProbe& probe : probes) (probe.silent ? contact.silent : contact.usable).push_back(probe.servers);
  return contact;
}

}  // namespace pelton::cli
