// LibraryProducer: an application that sends records through the client library's real producer, on a simulated machine
// of its own. It closes its producer now and then and creates another with different settings, and it disturbs the
// producer's connections.
//
// It checks that each callback runs exactly once and within delivery.timeout.ms, and that a record fails only if its
// settings allow that. The model checks the log for losses, duplicates and reordering.
//
// The run owns it, and events point to it until the run ends.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "pelton/producer.h"
#include "tests/sim/client/client.h"
#include "tests/sim/world/sim_io.h"

namespace pelton::sim {

class LibraryProducer {
 public:
  // The topic's max.message.bytes must be at least this, so that every single record fits.
  static constexpr int32_t kMaxRecordBytes = 2000;

  // Without idempotence, retries cause duplicates, which proves that the model finds them.
  LibraryProducer(Context& context, size_t topic, bool idempotent);

  void start();
  // Runs the producer's loop once if its Io or one of its timers asks for that, and returns whether it did.
  bool run_once();
  // Returns when run_once() will next have work, or UINT64_MAX.
  [[nodiscard]] uint64_t next_wake_ns() const;
  // Returns whether the last producer has been closed after Context::producing became false.
  [[nodiscard]] bool settled() const { return producer_ == nullptr; }
  [[nodiscard]] uint64_t acknowledged() const { return acknowledged_; }

 private:
  struct Pending {
    uint64_t deadline_ns = 0;
    int32_t partition = -1;  // This is -1 if the partitioner chooses.
    Model::Moment moment;
  };

  void act();
  client::Properties draw_settings();
  void create_producer();
  void send_record();
  void on_delivery(const RecordId& id, const client::RecordMetadata& metadata, const client::Error& error);
  void check_failure(const RecordId& id, const client::Error& error, bool possibly_written);
  void begin_close(uint64_t timeout_ms);
  void finish_close();
  void disturb_connection();
  void bug(const std::string& what) { context_.model.violation("library producer: " + what); }

  Context& context_;
  World& world_;
  size_t topic_;
  bool idempotent_;
  SimDisk disk_;
  SimIo io_;
  std::shared_ptr<client::detail::ProducerCore> producer_;
  uint32_t producer_number_ = 0;
  uint64_t next_record_ = 0;
  uint64_t delivery_timeout_ms_ = 0;
  uint64_t wake_ns_ = UINT64_MAX;
  std::map<RecordId, Pending> pending_;
  // Until the producer has metadata and has caught up, a record may also wait for up to max.block.ms.
  bool starting_ = false;
  bool has_expired_record_ = false;
  bool inside_send_ = false;
  bool closing_ = false;
  bool forced_close_ = false;
  uint64_t acknowledged_ = 0;
};

}  // namespace pelton::sim
