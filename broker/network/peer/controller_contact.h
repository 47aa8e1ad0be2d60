// ControllerContact knows since when this broker has followed one active controller without a break, and what the
// absence of a fencing therefore proves (docs/design/replicas.md#missing-news).
//
// A new controller starts a full session for every unfenced broker, dead or not, and no controller fences anybody while
// it is down. The metadata then lists dead brokers as running.
//
// kCatalogShard reports the events. Any thread may call the const functions.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

namespace pelton::broker {

struct FencingHorizon {
  // The catalog of every shard shows each broker as fenced that has been dead since this time. It is 0 if unknown.
  uint64_t dead_since_ns = 0;
  bool exact = false;  // The controller has revealed its session timeout. Otherwise this broker's own stands in for it.
};

class ControllerContact {
 public:
  // The leader of this epoch has served a metadata fetch.
  void on_fetched(int32_t epoch, uint64_t now_ns);
  void on_fetch_failed();
  void on_session_timeout(int32_t epoch, uint64_t session_ns, bool revealed);
  // The controller responds to a heartbeat only after it has committed its earlier decisions.
  void on_heartbeat_accepted(uint64_t sent_ns, uint64_t now_ns);
  // Every shard has applied all that was committed when this fetch was sent.
  void on_applied(uint64_t fetch_sent_ns);

  // Returns a number that identifies the present unbroken contact, or 0 while there is none.
  [[nodiscard]] uint32_t period() const { return period_.load(); }
  [[nodiscard]] FencingHorizon horizon() const;

 private:
  struct Session {
    int32_t epoch = -1;
    uint64_t timeout_ns = 0;
    bool revealed = false;
  };
  struct Heartbeat {
    uint64_t sent_ns = 0;
    uint64_t accepted_ns = 0;
  };

  int32_t epoch_ = -1;
  uint32_t periods_ = 0;
  uint64_t since_ns_ = 0;
  Session session_;
  std::optional<Heartbeat> heartbeat_;  // This is the oldest one that no applied fetch has followed.
  std::atomic<uint32_t> period_{0};
  std::atomic<uint64_t> horizon_{0};  // The lowest bit is FencingHorizon::exact, so that both change together.
};

}  // namespace pelton::broker
