#include "reactor/linux/resolver.h"

#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <list>
#include <mutex>
#include <utility>

#include "reactor/linux/posix_sockets.h"

namespace pelton {

// The state that the threads share with the Resolver. A thread uses the Io only while it holds the mutex and ends an
// operation. That operation is still pending, so the Io still exists.
class Resolver::Lookups : public std::enable_shared_from_this<Lookups> {
 public:
  Lookups(Io& io, LookUp look_up) : io_(io), look_up_(std::move(look_up)) {}

  void add(ResolveOp& op) {
    std::lock_guard lock(mutex_);
    if (posix::is_numeric_host(op.host)) return end(op, std::vector{op.host});
    if (op.host.empty() || op.host.contains('\0')) return end(op, std::unexpected("the host name is invalid"));
    if (auto same = std::ranges::find(lookups_, op.host, &Lookup::host); same != lookups_.end())
      return same->waiting.push_back(&op);
    if (threads_ < kMaxThreads) {
      int error = start_thread();
      if (error == 0) ++threads_;
      if (threads_ == 0) return end(op, std::unexpected("cannot start a thread: " + to_string(SysError{error})));
    }
    lookups_.push_back({.host = op.host, .waiting = {&op}});
  }

  void cancel(ResolveOp& op) {
    std::lock_guard lock(mutex_);
    auto lookup = std::ranges::find(lookups_, op.host, &Lookup::host);
    if (lookup == lookups_.end() || std::erase(lookup->waiting, &op) == 0) return;
    if (lookup->waiting.empty() && !lookup->running) lookups_.erase(lookup);
    hand_back(op, -ECANCELED);
  }

  [[nodiscard]] bool has_ended() const { return has_ended_.load(std::memory_order_acquire); }

  void collect(ReadyList& ready) {
    std::lock_guard lock(mutex_);
    ready.splice(ready.end(), ended_);
    has_ended_.store(false, std::memory_order_relaxed);
  }

 private:
  using Outcome = Result<std::vector<std::string>, std::string>;

  struct Lookup {
    std::string host;
    std::vector<ResolveOp*> waiting;
    bool running = false;
  };

  // Returns 0 or an errno. The thread inherits the mask, so it never receives one of the application's signals.
  int start_thread() {
    using Owner = std::shared_ptr<Lookups>;
    auto run = [](void* argument) -> void* {
      std::unique_ptr<Owner> owner(static_cast<Owner*>(argument));
      pthread_setname_np(pthread_self(), "pelton-resolve");
      (*owner)->work();
      return nullptr;
    };
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    auto* owner = new Owner(shared_from_this());
    pthread_t thread{};
    int error = pthread_create(&thread, nullptr, run, owner);
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (error == 0)
      pthread_detach(thread);
    else
      delete owner;
    return error;
  }

  void work() {
    std::unique_lock lock(mutex_);
    while (true) {
      auto lookup = std::ranges::find(lookups_, false, &Lookup::running);
      if (lookup == lookups_.end()) break;
      lookup->running = true;
      lock.unlock();
      Outcome outcome = look_up_(lookup->host);
      lock.lock();
      for (ResolveOp* op : lookup->waiting) end(*op, outcome);
      if (!lookup->waiting.empty()) io_.wake();
      lookups_.erase(lookup);
    }
    --threads_;
  }

  void end(ResolveOp& op, const Outcome& outcome) {
    if (outcome)
      op.addresses = *outcome;
    else
      op.failure = outcome.error();
    hand_back(op, outcome ? 0 : -ENOENT);
  }

  void hand_back(ResolveOp& op, int32_t result) {
    op.done.set_result(result);
    ended_.push_back(op.done);
    has_ended_.store(true, std::memory_order_release);
  }

  Io& io_;
  const LookUp look_up_;
  std::atomic<bool> has_ended_ = false;
  std::mutex mutex_;  // Guards the members below.
  std::list<Lookup> lookups_;
  ReadyList ended_;
  size_t threads_ = 0;
};

Resolver::Resolver(Io& io) : Resolver(io, posix::look_up_all) {}
Resolver::Resolver(Io& io, LookUp look_up) : lookups_(std::make_shared<Lookups>(io, std::move(look_up))) {}
Resolver::~Resolver() = default;

void Resolver::resolve(ResolveOp& op) {
  op.done.mark_started();
  op.addresses.clear();
  op.failure.clear();
  lookups_->add(op);
}

void Resolver::cancel(ResolveOp& op) { lookups_->cancel(op); }
bool Resolver::has_ended() const { return lookups_->has_ended(); }

void Resolver::collect(ReadyList& ready) {
  if (has_ended()) lookups_->collect(ready);
}

}  // namespace pelton
