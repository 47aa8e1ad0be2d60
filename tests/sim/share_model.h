// The guarantees of share groups: a finished record is not delivered again, no record is skipped, a record has one
// lock holder at a time, and the records that a group gives up reach its dead-letter topic.
//
// The model knows only what clients send and receive, so it keeps bounds: the time for which a lock is certainly held,
// and the deliveries that lost responses may have contained. The Model owns it for the whole run.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "reactor/base/uuid.h"
#include "tests/sim/record_id.h"
#include "tests/sim/transaction_model.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

struct ShareTopicSpec {
  std::string name;
  bool synced = true;    // A topic that is not synced may reuse offsets after a power loss or an unclean election.
  bool shrinks = false;  // Retention, compaction or an operator removes records.
  bool replicated = false;
};

struct ShareGroupSpec {
  std::string id;
  std::vector<ShareTopicSpec> topics;
  bool read_committed = false;
  bool has_dead_letters = false;
  bool copies_dead_letters = false;
  int16_t delivery_limit = 5;
  int32_t lock_ms = 1'000;
};

struct SharePartition {
  const ShareGroupSpec* group = nullptr;
  const ShareTopicSpec* topic = nullptr;
  Uuid topic_id;
  int32_t index = 0;

  // The order must not depend on addresses.
  friend bool operator<(const SharePartition& a, const SharePartition& b) {
    return std::tie(a.group->id, a.topic_id, a.index) < std::tie(b.group->id, b.topic_id, b.index);
  }
  std::string to_string() const;
};

// The values are those of the protocol.
enum class Acknowledgement : int8_t { kGap = 0, kAccept = 1, kRelease = 2, kReject = 3, kRenew = 4 };

class ShareModel {
 public:
  using Breach = std::function<void(const std::string&)>;

  // It describes a request from the view of one partition.
  struct Request {
    uint64_t session = 0;
    uint64_t sent_ns = 0;
    // It identifies the leader epoch and the process that served the request. It is 0 unless that was the current
    // leader from the request to the response. A deposed leader may deliver any record again, in Apache Kafka too.
    uint64_t term = 0;
  };

  ShareModel(World& world, TransactionModel& transactions, Breach breach)
      : world_(world), transactions_(transactions), breach_(std::move(breach)) {}

  void power_lost() { last_loss_ns_ = world_.now_ns(); }

  uint64_t open_session();
  // A response shows that the session existed when its request was sent.
  void session_worked(uint64_t session, uint64_t sent_ns) { alive_until_ns_.at(session) = sent_ns; }
  // `record` is null if the response has no batch with that offset.
  void delivered(const SharePartition& partition, int64_t offset, int16_t count, const LogRecord* record,
                 const Request& request);
  bool has_delivered(const SharePartition& partition) const;
  void lost_fetch(const SharePartition& partition, uint64_t sent_ns);
  void saw_start_offset(const SharePartition& partition, int64_t offset);

  // The first call reports that an acknowledgement is sent, and the others report success and INVALID_RECORD_STATE.
  void acknowledging(const SharePartition& partition, int64_t offset, Acknowledgement type, uint64_t session);
  void confirmed(const SharePartition& partition, int64_t offset, Acknowledgement type, const Request& request);
  void refused(const SharePartition& partition, const std::map<int64_t, Acknowledgement>& acknowledgements,
               const Request& request);

  // The remaining calls are for the time after the faults, when every transaction has ended.
  void saw_dead_letter(const SharePartition& partition, int64_t offset, int16_t count, std::optional<RecordId> copy);
  // Describes a record of the log that the group has not finished, or returns an empty text.
  std::string unfinished(const SharePartition& partition, const std::vector<LogRecord>& log);
  void compare(const SharePartition& partition, const std::vector<LogRecord>& log);
  void check_locks();
  void breach(const std::string& what) { breach_(what); }

  uint64_t last_delivery_ns() const { return last_delivery_ns_; }
  uint64_t deliveries() const { return deliveries_; }
  uint64_t confirmations() const { return confirmations_; }

 private:
  static constexpr uint64_t kNever = UINT64_MAX;

  struct Delivery {
    Request request;
    uint64_t received_ns = 0;
    uint64_t expires_ns = 0;  // The lock does not expire earlier.
    uint64_t given_up_ns = kNever;
    uint64_t released_ns = kNever;  // The release was confirmed, so the count is stored.
    int16_t count = 0;
    std::optional<RecordId> id;
  };
  struct Record {
    std::vector<Delivery> deliveries;
    uint64_t finished_ns = kNever;  // No fetch that is sent from this time on may acquire the record.
    int possible_accepts = 0;
    int possible_rejects = 0;
    std::optional<Acknowledgement> outcome;  // It is set only if the member certainly held the lock.
    bool has_dead_letter = false;
  };
  struct LostFetch {
    uint64_t sent_ns = 0;
    uint64_t noticed_ns = 0;
  };
  struct Partition {
    std::map<int64_t, Record> records;
    std::vector<LostFetch> lost_fetches;
    std::vector<std::pair<uint64_t, int64_t>> start_offsets;  // Each has the time at which it was seen.
  };

  void fail(const SharePartition& partition, int64_t offset, const std::string& what);
  // Returns whether the offset may have got another record since that time.
  bool may_be_replaced(const SharePartition& partition, uint64_t since_ns) const;
  // Returns whether a new record may have the stored state of a lost one. A log with one replica is synced before its
  // state is stored, so that cannot happen there.
  bool may_inherit_state(const SharePartition& partition) const;
  bool was_passed_in_lost_history(const SharePartition& partition, const LogRecord& stored, int64_t log_end);
  void check_redelivery(const SharePartition& partition, int64_t offset, const Record& record, const Delivery& next);
  static Delivery* last_delivery(Record& record, uint64_t session);
  // Returns the delivery whose lock the request has certainly found held, or null.
  Delivery* held_lock(Record& record, const Request& request) const;
  bool is_finished(const SharePartition& partition, const LogRecord& stored);
  int most_deliveries(const SharePartition& partition, const LogRecord& stored);

  World& world_;
  TransactionModel& transactions_;
  Breach breach_;
  std::map<SharePartition, Partition> partitions_;
  std::vector<uint64_t> alive_until_ns_;  // The index is the session.
  uint64_t last_loss_ns_ = 0;
  uint64_t last_delivery_ns_ = 0;
  uint64_t deliveries_ = 0;
  uint64_t confirmations_ = 0;
};

}  // namespace pelton::sim
