#include "reactor/core/shard.h"

#include <atomic>
#include <string>
#include <utility>

#include <pthread.h>

#include "reactor/core/cores.h"
#include "reactor/core/mailbox.h"
#include "reactor/core/time_slice.h"

namespace pelton {
namespace {

// Messages taken from one sender in one turn, so that a busy sender does not starve the others.
constexpr int kMailBudget = 256;
// The clock is read after this many messages of one queue, so every queue makes progress in every iteration.
constexpr int kMessagesPerCheck = 8;

}  // namespace

Shard::Shard(ShardId id, Io& io, Mailboxes& mailboxes, bool shuffle)
    : id_(id),
      loop_(io, shuffle),
      mailboxes_(mailboxes),
      overflow_(mailboxes.count()),
      overflow_end_(TurnEnd::bind<&Shard::flush_overflow>(this, kPhaseMail)) {
  mailboxes_.attach(id_, io);
  loop_.set_mail(
      this, [](void* self) { return static_cast<Shard*>(self)->deliver_mail(); },
      [](void* self) { return static_cast<Shard*>(self)->may_wait(); });
}

Shard::~Shard() = default;

ShardId Shard::count() const { return mailboxes_.count(); }

void Shard::send(ShardId to, Message& message) {
  CHECK(to < overflow_.size(), "no such shard");
  if (to == id_) {
    to_self_.push_back(message);
    return;
  }
  ++messages_sent_;
  // Behind what already waits, to keep the order.
  if (overflow_[to].empty() && mailboxes_.push(id_, to, message)) {
    mailboxes_.wake_if_asleep(to);
    return;
  }
  overflow_[to].push_back(message);
  has_overflow_ = true;
  loop_.at_turn_end(overflow_end_);
}

void Shard::send_from_outside(Message& message) {
  message.next_outside_ = outside_.load(std::memory_order_relaxed);
  while (!outside_.compare_exchange_weak(message.next_outside_, &message, std::memory_order_acq_rel,
                                         std::memory_order_relaxed)) {
  }
  io().wake();
}

void Shard::collect_from_outside() {
  // A plain look first: the exchange would take the line away from a sender in every turn.
  if (outside_.load(std::memory_order_relaxed) == nullptr) return;
  Messages in_order;
  for (Message* each = outside_.exchange(nullptr, std::memory_order_acq_rel); each != nullptr;
       each = each->next_outside_)
    in_order.push_front(*each);
  from_outside_.splice(from_outside_.end(), in_order);
}

bool Shard::must_pause(int delivered) {
  if (delivered == 0 || delivered % kMessagesPerCheck != 0) return false;
  if (mail_since_ns_ == 0) mail_since_ns_ = io().now_ns();
  return loop_.queue_time_is_over(mail_since_ns_);
}

// Messages that join the list meanwhile wait for the next iteration.
bool Shard::deliver_some(Messages& messages) {
  if (messages.empty()) return false;
  Messages due;
  due.swap(messages);
  for (int delivered = 0; !due.empty() && !must_pause(delivered); ++delivered) {
    Message& message = due.front();
    due.pop_front();
    deliver(message);  // from here on it may be sent again, or be gone
  }
  messages.splice(messages.begin(), due);
  return true;
}

bool Shard::deliver_mail() {
  mailboxes_.awake(id_);
  mail_since_ns_ = 0;
  collect_from_outside();
  bool delivered = deliver_some(from_outside_);
  delivered |= deliver_some(to_self_);
  mailboxes_.take_senders(id_, [&](ShardId from) {
    int taken = 0;
    for (;; ++taken) {
      if (taken == kMailBudget || must_pause(taken)) {
        mailboxes_.mark_sender(from, id_);
        break;
      }
      Message* message = mailboxes_.pop(from, id_);
      if (message == nullptr) break;
      deliver(*message);
    }
    if (taken == 0) return;
    delivered = true;
    mailboxes_.made_room(from, id_);
  });
  if (has_overflow_) loop_.at_turn_end(overflow_end_);
  return delivered;
}

bool Shard::may_wait() {
  // The poll before the deferred work may have consumed the wake-up for a message from another thread.
  if (outside_.load(std::memory_order_acquire) != nullptr) return false;
  if (!to_self_.empty() || !from_outside_.empty() || !mailboxes_.prepare_sleep(id_)) return false;
  for (ShardId to = 0; has_overflow_ && to < overflow_.size(); ++to)
    if (!overflow_[to].empty() && !mailboxes_.await_room(id_, to)) return false;
  return true;
}

void Shard::flush_overflow() {
  has_overflow_ = false;
  for (ShardId to = 0; to < overflow_.size(); ++to) {
    auto& waiting = overflow_[to];
    bool pushed = false;
    while (!waiting.empty()) {
      // Unlinked first: once pushed it belongs to the other shard.
      Message& message = waiting.front();
      waiting.pop_front();
      if (!mailboxes_.push(id_, to, message)) {
        waiting.push_front(message);
        has_overflow_ = true;
        break;
      }
      pushed = true;
    }
    if (pushed) mailboxes_.wake_if_asleep(to);
  }
}

// ---------------------------------------------------------------- threads

struct ShardThreads::Threads {
  struct One {
    Threads* all;
    Shard* shard;
    int core;  // -1 = anywhere
    pthread_t handle{};
  };
  enum Gate { kShut, kOpen, kAbandoned };

  std::vector<One> list;
  // The threads wait here until all of them exist, so that a failed start leaves none running.
  std::atomic<int> gate{kShut};

  void open(Gate to) {
    gate.store(to, std::memory_order_release);
    gate.notify_all();
  }
  static void* run(void* argument);
};

void* ShardThreads::Threads::run(void* argument) {
  One& self = *static_cast<One*>(argument);
  ::pthread_setname_np(::pthread_self(), ("shard-" + std::to_string(self.shard->id())).c_str());
  if (self.core >= 0) run_on_core(self.core);
  request_time_slice(TimeSlice::kShort);
  self.all->gate.wait(kShut, std::memory_order_acquire);
  if (self.all->gate.load(std::memory_order_acquire) == kOpen) self.shard->loop().run();
  return nullptr;
}

Status ShardThreads::start(std::vector<Shard*> shards, bool pin,
                           std::unique_ptr<ShardThreads>& out) {
  std::vector<int> cores = pin ? allowed_cores() : std::vector<int>{};
  auto threads = std::make_unique<Threads>();
  threads->list.reserve(shards.size());  // the threads keep pointers into it
  int failure = 0;
  for (Shard* shard : shards) {
    int core = cores.empty() ? -1 : cores[threads->list.size() % cores.size()];
    threads->list.push_back({threads.get(), shard, core});
    Threads::One& self = threads->list.back();
    failure = ::pthread_create(&self.handle, nullptr, &Threads::run, &self);
    if (failure == 0) continue;
    threads->list.pop_back();
    break;
  }
  threads->open(failure == 0 ? Threads::kOpen : Threads::kAbandoned);
  out.reset(new ShardThreads(std::move(threads)));
  if (failure == 0) return {};
  out.reset();
  return sys_error(failure);
}

void ShardThreads::join() {
  for (Threads::One& one : threads_->list) ::pthread_join(one.handle, nullptr);
  threads_->list.clear();
}

ShardThreads::ShardThreads(std::unique_ptr<Threads> threads) : threads_(std::move(threads)) {}

ShardThreads::~ShardThreads() { join(); }

}  // namespace pelton
