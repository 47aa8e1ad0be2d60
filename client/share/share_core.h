// ShareCore: the application's half of the share consumer. It decodes batches inside poll(), and tracks the records
// that the application holds. Only an entry of `delivered_` can be accepted, and only a poll() that returns the record
// creates one.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "client/call/caller.h"
#include "client/runtime/runtime.h"
#include "client/share/acquired_reader.h"
#include "client/share/share_config.h"
#include "client/share/share_fetcher.h"
#include "client/share/share_membership.h"
#include "client/share/share_state.h"
#include "pelton/share_consumer.h"

namespace pelton::client::detail {

class ShareCore {
 public:
  static constexpr std::chrono::seconds kDefaultCloseTimeout{30};  // The Java consumer has the same default.

  ShareCore(ShareConfig config, std::unique_ptr<Runtime> runtime);
  ~ShareCore() { close(kDefaultCloseTimeout); }

  Error subscribe(std::vector<std::string> topics);
  Error unsubscribe();
  std::vector<std::string> subscription();
  Expected<ShareRecords> poll(std::chrono::milliseconds timeout, size_t max_records, bool drain);
  void wakeup();
  Error acknowledge(const ShareRecord& record, AcknowledgeType type);
  Expected<ShareConsumer::CommitResults> commit();
  std::chrono::milliseconds lock_timeout();
  Metrics metrics();
  Statistics statistics() { return caller_.cluster().statistics(); }
  Error close(std::chrono::milliseconds timeout);

  // If this is true, the consumer must be neither used nor destroyed.
  [[nodiscard]] bool inherited() const { return caller_.inherited(); }

 private:
  using Lock = std::unique_lock<std::mutex>;
  // The records of the latest poll() that come from one acquisition.
  struct Delivered {
    AcquisitionPtr source;
    std::vector<int64_t> offsets;  // They ascend.
    std::vector<bool> settled;
  };

  // These require the state's mutex.
  Expected<ShareRecords> await_records(Lock& lock, uint64_t deadline_ns);
  bool await_fetches_in_flight(Lock& lock, uint64_t deadline_ns);
  Error take_topic_error();
  Expected<ShareRecords> read_fetched(Lock& lock);
  void accept_implicitly();
  void send(Acknowledgements& acknowledgements);
  Error withdraw(Lock& lock, uint64_t deadline_ns);
  template <class Condition>
  bool await(Lock& lock, uint64_t deadline_ns, Condition holds);

  uint64_t now_ns() { return caller_.runtime().loop().io().now_ns(); }

  const ShareConfig config_;
  ShareState state_;
  ShareFetcher fetcher_;
  ShareMembership membership_;
  Caller caller_;
  Signal fetch_signal_;
  Signal group_signal_;
  std::mutex subscribing_;  // It serializes subscribe(), unsubscribe() and close(), and is locked first.

  // Only the thread in poll() uses these.
  ConsumerConfig read_config_;  // It has the record limit of the current poll().
  std::deque<AcquiredReader> readers_;
  Decompressor decompressor_;

  // The state's mutex guards these.
  std::vector<Delivered> delivered_;
  size_t unsettled_ = 0;
  Error read_error_;                   // It follows the records that preceded it.
  bool reported_topic_error_ = false;  // The latest poll() has returned one.
  bool closed_ = false;
  bool wakeup_ = false;
  uint64_t records_consumed_ = 0;
};

}  // namespace pelton::client::detail
