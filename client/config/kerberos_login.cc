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

  struct Exchange {
    std::string host;
    std::optional<std::string> challenge;  // It is set while the exchange waits for the thread.
    std::optional<Outcome> outcome;
  };

  explicit Shared(KerberosSettings its_settings) : settings(std::move(its_settings)) {}

  // The mutex is released during every call to the library, including those of destructors.
  void run() {
    Tickets tickets(settings.login);
    std::map<ExchangeId, Initiator> initiators;
    Lock lock(mutex);
    while (!closed) {
      if (std::exchange(distrusted, false)) tickets.distrust();
      auto ended = std::ranges::find_if(initiators, [&](const auto& each) { return !exchanges.contains(each.first); });
      auto waiting =
          std::ranges::find_if(exchanges, [](const auto& each) { return each.second.challenge.has_value(); });
      const auto refresh = tickets.next_refresh();
      if (ended != initiators.end()) {
        lock.unlock();
        initiators.erase(ended);
        lock.lock();
      } else if (waiting != exchanges.end()) {
        const auto& [id, exchange] = *waiting;
        serve(lock, id, initiators.try_emplace(id, tickets, settings.service_name, exchange.host).first->second);
      } else if (!refresh) {
        changed.wait(lock);
      } else if (changed.wait_until(lock, *refresh) == std::cv_status::timeout) {
        lock.unlock();
        tickets.refresh();
        lock.lock();
      }
    }
  }

  void serve(Lock& lock, ExchangeId id, Initiator& initiator) {
    const std::string challenge = *std::exchange(exchanges.at(id).challenge, std::nullopt);
    lock.unlock();
    Outcome outcome = step(initiator, challenge);
    lock.lock();
    if (auto found = exchanges.find(id); found != exchanges.end()) found->second.outcome.emplace(std::move(outcome));
  }

  static Outcome step(Initiator& initiator, std::string_view challenge) {
    if (const auto& loaded = proto::kerberos::load_library(); !loaded) return std::unexpected(loaded.error());
    auto message = initiator.step(challenge);
    if (!message) return std::unexpected(message.error());
    return KerberosMessage{std::move(*message), initiator.finished()};
  }

  const KerberosSettings settings;
  std::mutex mutex;
  std::condition_variable changed;
  std::map<ExchangeId, Exchange> exchanges;  // A connection has at most one entry, and only while it logs in.
  ExchangeId last_id = 0;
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
  shared_->changed.notify_one();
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
    exchange.host = std::move(host);
    exchange.challenge.emplace();
    shared_->changed.notify_one();
  }
  return shared_->last_id;
}

void KerberosLogin::submit(ExchangeId id, std::string challenge) {
  std::lock_guard lock(shared_->mutex);
  shared_->exchanges.at(id).challenge = std::move(challenge);
  shared_->changed.notify_one();
}

std::optional<KerberosLogin::Outcome> KerberosLogin::poll(ExchangeId id) {
  std::lock_guard lock(shared_->mutex);
  return std::exchange(shared_->exchanges.at(id).outcome, std::nullopt);
}

void KerberosLogin::end(ExchangeId id) {
  std::lock_guard lock(shared_->mutex);
  shared_->exchanges.erase(id);
  shared_->changed.notify_one();
}

void KerberosLogin::distrust_tickets() {
  std::lock_guard lock(shared_->mutex);
  shared_->distrusted = true;
}

}  // namespace pelton::client::detail
