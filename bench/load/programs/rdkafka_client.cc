// Runs the loads of client_harness.h through librdkafka. It uses the calls with the least overhead: a topic handle
// instead of a name, and the callback consumer, which takes its queue's lock once for many records.
#include <librdkafka/rdkafka.h>

#include <array>
#include <map>
#include <string>

#include "bench/load/programs/client_harness.h"

namespace pelton::bench {
namespace {

constexpr int kTimeoutMs = 60'000;
constexpr int64_t kRecordsPerPoll = 1000;

// Its callbacks run inside its own calls, on the calling thread.
class Rdkafka {
 public:
  Rdkafka(rd_kafka_type_t type, const ClientLoad& load, std::map<std::string, std::string> settings) {
    settings["bootstrap.servers"] = load.bootstrap();
    settings["socket.nagle.disable"] = "true";  // The other clients set TCP_NODELAY by default.
    std::array<char, 512> problem{};
    rd_kafka_conf_t* conf = rd_kafka_conf_new();
    for (const auto& [name, value] : settings) {
      if (rd_kafka_conf_set(conf, name.c_str(), value.c_str(), problem.data(), problem.size()) != RD_KAFKA_CONF_OK)
        require(false, problem.data());
    }
    rd_kafka_conf_set_opaque(conf, this);
    if (type == RD_KAFKA_PRODUCER) rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    client_ = rd_kafka_new(type, conf, problem.data(), problem.size());
    require(client_ != nullptr, problem.data());
    topic_ = rd_kafka_topic_new(client_, load.topic.c_str(), nullptr);
    require(topic_ != nullptr, "rd_kafka_topic_new failed");
  }
  Rdkafka(const Rdkafka&) = delete;
  Rdkafka& operator=(const Rdkafka&) = delete;
  ~Rdkafka() {
    rd_kafka_topic_destroy(topic_);
    rd_kafka_destroy(client_);
  }

  // Returns the number of acknowledged records, once all have been acknowledged.
  int64_t produce(int64_t records, int32_t active) {
    completed_ = 0;
    for (int64_t i = 1; i <= records; ++i) {
      const int32_t partition = active > 0 ? static_cast<int32_t>(i % active) : RD_KAFKA_PARTITION_UA;
      while (rd_kafka_produce(topic_, partition, RD_KAFKA_MSG_F_COPY, value_.data(), value_.size(), nullptr, 0,
                              nullptr) != 0) {
        if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL) check(rd_kafka_last_error());
        poll();
      }
      if (i % kRecordsPerPoll == 0) rd_kafka_poll(client_, 0);
    }
    while (completed_ < records) poll();
    return completed_;
  }

  void consume(int64_t records) {
    if (rd_kafka_consume_start(topic_, 0, 0) != 0) check(rd_kafka_last_error());
    const Stopwatch stopwatch;
    while (completed_ < records) {
      require(rd_kafka_consume_callback(topic_, 0, kTimeoutMs, on_record, this) > 0, "no record arrived in 60 s");
    }
    stopwatch.print(completed_);
    rd_kafka_consume_stop(topic_, 0);
  }

 private:
  static void check(rd_kafka_resp_err_t error) {
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR) require(false, rd_kafka_err2str(error));
  }
  static void on_delivery(rd_kafka_t* /*client*/, const rd_kafka_message_t* message, void* self) {
    check(message->err);
    ++static_cast<Rdkafka*>(self)->completed_;
  }
  static void on_record(rd_kafka_message_t* message, void* self) {
    check(message->err);
    require(message->offset == static_cast<Rdkafka*>(self)->completed_++ && message->len == kValueBytes,
            "a record is wrong");
  }
  void poll() { require(rd_kafka_poll(client_, kTimeoutMs) > 0, "no acknowledgement arrived in 60 s"); }

  rd_kafka_t* client_ = nullptr;
  rd_kafka_topic_t* topic_ = nullptr;
  std::string value_ = std::string(kValueBytes, 'x');
  int64_t completed_ = 0;
};

void run(const ClientLoad& load) {
  require(load.mode != "fill", "this program has no fill mode");
  if (load.mode == "consume") {
    Rdkafka consumer(RD_KAFKA_CONSUMER, load,
                     {{"check.crcs", "true"},
                      {"enable.auto.commit", "false"},
                      {"max.partition.fetch.bytes", std::to_string(kFetchBytes)}});
    return consumer.consume(load.records);
  }
  Rdkafka producer(
      RD_KAFKA_PRODUCER, load,
      {{"enable.idempotence", "true"}, {"linger.ms", load.linger_ms()}, {"batch.size", std::to_string(kBatchBytes)}});
  if (load.mode == "latency") return print_latency(load, [&] { producer.produce(1, 0); });
  producer.produce(load.warm_up, load.active);
  const Stopwatch stopwatch;
  stopwatch.print(producer.produce(load.records, load.active));
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) { pelton::bench::run({argc, argv}); }
