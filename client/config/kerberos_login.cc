#include "client/config/kerberos_login.h"

#include <algorithm>
#include <condition_variable>
#include <csignal>
#include <ctime>
#include <map>
#include <mutex>
#include <utility>

#include "proto/kerberos/initiator.h"

namespace pelton::client::detail {

Result<KerberosSettings, std::string> KerberosSettings::from_jaas(const proto::sasl::JaasEntry& entry,
                                                                  std::string service_name) {
  auto login = proto::kerberos::read_login_options(entry);
  if (!login) return std::unexpected(login.error());
  if (!login->is_initiator || login->principal == "*") {
    return std::unexpected("Krb5LoginModule cannot log in to a broker with isInitiator=false or principal=\"*\"");
  }
  if (auto option = entry.options.find("serviceName"); option != entry.options.end()) {
    if (!service_name.empty() && service_name != option->second) {
      return std::unexpected("the option serviceName differs from sasl.kerberos.service.name; remove one");
    }
    service_name = option->second;
  }
  return KerberosSettings{std::move(*login), service_name.empty() ? "kafka" : std::move(service_name)};
}

struct KerberosLogin::Shared {
  using Initiator = proto::kerberos::Initiator;
  using Tickets = proto::kerberos::Tickets;
  using Lock = std::unique_lock<std::mutex>;

  enum class Lane { kKdc, kCached };

  struct Exchange {
    std::string host;
    std::optional<proto::kerberos::ServiceTicket> ticket;
    std::optional<std::string> challenge;  // It is set while the exchange waits for the thread.
    std::optional<Outcome> outcome;
  };

  explicit Shared(KerberosSettings its_settings) : settings(std::move(its_settings)) {}

  void run() {
    tickets = std::make_unique<Tickets>(settings.login);
    auto serve_cached = [](void* self) -> void* {
      static_cast<Shared*>(self)->serve_all(Lane::kCached);
      return nullptr;
    };
    pthread_t second{};
    has_cached_lane = pthread_create(&second, nullptr, serve_cached, this) == 0;
    serve_all(Lane::kKdc);
    if (has_cached_lane) pthread_join(second, nullptr);
    tickets.reset();
  }

  // The mutex is released during every call to the library, including those of destructors.
  void serve_all(Lane lane) {
    std::map<ExchangeId, Initiator> initiators;
    Lock lock(mutex);
    while (!closed) {
      if (lane == Lane::kKdc && std::exchange(distrusted, false)) tickets->distrust();
      auto ended = std::ranges::find_if(initiators, [&](const auto& each) { return !exchanges.contains(each.first); });
      auto waiting = std::ranges::find_if(exchanges, [&](const auto& each) {
        return each.second.challenge.has_value() && each.second.ticket.has_value() == (lane == Lane::kCached);
      });
      const auto refresh = lane == Lane::kKdc ? tickets->next_refresh() : std::nullopt;
      if (ended != initiators.end()) {
        lock.unlock();
        initiators.erase(ended);
        lock.lock();
      } else if (waiting != exchanges.end()) {
        const auto& [id, exchange] = *waiting;
        auto added = initiators.try_emplace(id, *tickets, settings.service_name, exchange.host, exchange.ticket);
        serve(lock, lane, id, added.first->second);
      } else if (!refresh) {
        changed.wait(lock);
      } else if (changed.wait_until(lock, *refresh) == std::cv_status::timeout) {
        lock.unlock();
        tickets->refresh();
        lock.lock();
        forget_dropped_tickets();
      }
    }
  }

  void serve(Lock& lock, Lane lane, ExchangeId id, Initiator& initiator) {
    const std::string challenge = *std::exchange(exchanges.at(id).challenge, std::nullopt);
    const std::string host = exchanges.at(id).host;
    const bool gets_ticket = !initiator.ticket();
    lock.unlock();
    Outcome outcome = step(initiator, challenge);
    lock.lock();
    if (lane == Lane::kKdc) {
      forget_dropped_tickets();
      warning += tickets->take_warning();
    }
    if (!outcome) {
      service_tickets.erase(host);
    } else if (gets_ticket && has_cached_lane) {
      service_tickets[host] = *initiator.ticket();
    }
    if (auto found = exchanges.find(id); found != exchanges.end()) found->second.outcome.emplace(std::move(outcome));
  }

  void forget_dropped_tickets() {
    if (std::exchange(generation, tickets->generation()) != tickets->generation()) service_tickets.clear();
  }

  static Outcome step(Initiator& initiator, std::string_view challenge) {
    if (const auto& loaded = proto::kerberos::load_library(); !loaded) return std::unexpected(loaded.error());
    auto message = initiator.step(challenge);
    if (!message) return std::unexpected(message.error());
    return KerberosMessage{std::move(*message), initiator.finished()};
  }

  const KerberosSettings settings;
  // Only the first thread changes these three members.
  std::unique_ptr<Tickets> tickets;
  uint64_t generation = 0;
  bool has_cached_lane = false;

  std::mutex mutex;
  std::map<std::string, proto::kerberos::ServiceTicket> service_tickets;  // The key is the host.
  std::condition_variable changed;
  std::map<ExchangeId, Exchange> exchanges;  // A connection has at most one entry, and only while it logs in.
  ExchangeId last_id = 0;
  std::string warning;
  bool distrusted = false;
  bool closed = false;
};

KerberosLogin::KerberosLogin(KerberosSettings settings, std::chrono::seconds max_close_wait)
    : shared_(std::make_shared<Shared>(std::move(settings))), max_close_wait_(max_close_wait) {}

KerberosLogin::~KerberosLogin() {
  if (!thread_) return;
  {
    std::lock_guard lock(shared_->mutex);
    shared_->closed = true;
  }
  shared_->changed.notify_all();
  timespec deadline{};
  clock_gettime(CLOCK_REALTIME, &deadline);
  deadline.tv_sec += max_close_wait_.count();
  if (pthread_timedjoin_np(*thread_, nullptr, &deadline) != 0) pthread_detach(*thread_);
}

int KerberosLogin::start_thread() {
  using Owner = std::shared_ptr<Shared>;
  auto run = [](void* argument) -> void* {
    std::unique_ptr<Owner> shared(static_cast<Owner*>(argument));
    pthread_setname_np(pthread_self(), "kerberos-login");
    (*shared)->run();
    return nullptr;
  };
  sigset_t all;
  sigset_t previous;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &previous);
  auto* owner = new Owner(shared_);
  pthread_t thread{};
  int error = pthread_create(&thread, nullptr, run, owner);
  pthread_sigmask(SIG_SETMASK, &previous, nullptr);
  if (error == 0) {
    thread_ = thread;
  } else {
    delete owner;
  }
  return error;
}

KerberosLogin::ExchangeId KerberosLogin::begin(std::string host) {
  std::lock_guard lock(shared_->mutex);
  Shared::Exchange& exchange = shared_->exchanges[++shared_->last_id];
  if (int error = thread_ ? 0 : start_thread()) {
    exchange.outcome.emplace(std::unexpect, "cannot create a thread: " + pelton::to_string(SysError{error}));
  } else {
    auto cached = shared_->service_tickets.find(host);
    if (cached != shared_->service_tickets.end() && Shared::Tickets::Clock::now() < cached->second.expiry) {
      exchange.ticket = cached->second;
    }
    exchange.host = std::move(host);
    exchange.challenge.emplace();
    shared_->changed.notify_all();
  }
  return shared_->last_id;
}

void KerberosLogin::submit(ExchangeId id, std::string challenge) {
  std::lock_guard lock(shared_->mutex);
  shared_->exchanges.at(id).challenge = std::move(challenge);
  shared_->changed.notify_all();
}

std::optional<KerberosLogin::Outcome> KerberosLogin::poll(ExchangeId id) {
  std::lock_guard lock(shared_->mutex);
  return std::exchange(shared_->exchanges.at(id).outcome, std::nullopt);
}

void KerberosLogin::end(ExchangeId id) {
  std::lock_guard lock(shared_->mutex);
  shared_->exchanges.erase(id);
  shared_->changed.notify_all();
}

std::string KerberosLogin::take_warning() {
  std::lock_guard lock(shared_->mutex);
  return std::exchange(shared_->warning, {});
}

void KerberosLogin::distrust_tickets() {
  std::lock_guard lock(shared_->mutex);
  shared_->distrusted = true;
  shared_->service_tickets.clear();
}

}  // namespace pelton::client::detail
