// TieredTrimmer writes and reads a synced, tiered topic that loses records to retention and DeleteRecords. It also
// pauses the uploads, disables and enables tiering, and replaces the topic. The topics are named after the client.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "tests/sim/client/client.h"
#include "tests/sim/tiered/topic_admin.h"

namespace pelton::sim {

class TieredTrimmer : public Client {
 public:
  enum class Retention : uint8_t { kUnlimited, kByTime, kBySize };

  TieredTrimmer(Context& context, const std::string& name, TopicAdmin& admin, Retention retention)
      : Client(context, name), admin_(admin), retention_(retention) {}

  bool settled() const override { return checked_; }
  // Makes the client read the whole log once more.
  void check_again() { checked_ = false; }
  // Returns the first acknowledged offset that the topic must still have, or INT64_MAX.
  int64_t first_kept(const std::string& topic) const;

 private:
  // The client repeats a change until it is acknowledged.
  enum class Change : uint8_t { kCreate, kDelete, kPause, kDisable, kEnable };
  struct Record {
    uint64_t number;
    int64_t timestamp_ms;
    int64_t end_bytes;  // It is the size of the acknowledged batches up to and including this one.
  };
  struct Topic {
    Route route;
    size_t filler = 0;
    int64_t limit = 0;  // It is retention.ms or retention.bytes.
    std::map<int64_t, Record> records;
    int64_t sent_bytes = 0;
    int64_t acknowledged_bytes = 0;
    int64_t requested_start = 0;
    int64_t acknowledged_start = 0;
    int64_t seen_start = 0;
    Change last_change = Change::kEnable;
  };

  void work() override;
  void act();
  void create();
  void apply_change();
  void produce();
  void delete_records();
  void search_time();
  void find_start();
  void read_from(int64_t offset);
  // Returns the offset after the batches.
  int64_t check_batches(Bytes bytes, int64_t offset);
  // `then` runs after a success or the `accepted` error. Any other error makes the client reconnect.
  void send(const char* api, const TransactionRequest& request, const TransactionHandler& then,
            proto::ErrorCode accepted = proto::ErrorCode::kNone);
  void breach(const std::string& what) { model_.breach(topic_.route.topic + ": " + what); }
  int64_t acknowledged_end() const { return topic_.records.empty() ? 0 : topic_.records.rbegin()->first + 1; }
  int64_t draw_offset(int64_t first);

  TopicAdmin& admin_;
  const Retention retention_;
  Topic topic_;
  std::optional<Change> change_ = Change::kCreate;
  uint64_t next_number_ = 0;
  int64_t next_read_ = 0;
  bool checked_ = false;
};

}  // namespace pelton::sim
