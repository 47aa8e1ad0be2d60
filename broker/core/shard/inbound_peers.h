// InboundPeers knows which other brokers use a connection to this one. Any thread may use it.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

namespace pelton::broker {

// The client id of a Pelton broker is this text and its node id.
inline constexpr std::string_view kPeerClientPrefix = "pelton-broker-";

// The state of one connection from another broker. Only the connection's shard changes it.
class InboundPeer {
 public:
  // A connection whose other end has vanished stays open, so it counts only this long after its last request.
  static constexpr uint64_t kMaxSilenceNs = 15'000'000'000;

  explicit InboundPeer(int64_t epoch) : epoch_(epoch) {}

  [[nodiscard]] int64_t epoch() const { return epoch_; }
  // The time is in the future if the request may wait here until then.
  void note_request(uint64_t time_ns) {
    if (!is_in_use(time_ns + kMaxSilenceNs)) expires_ns_.store(time_ns + kMaxSilenceNs, std::memory_order_relaxed);
  }
  [[nodiscard]] bool is_in_use(uint64_t now_ns) const { return now_ns < expires_ns_.load(std::memory_order_relaxed); }

 private:
  const int64_t epoch_;
  std::atomic<uint64_t> expires_ns_ = 0;
};

class InboundPeers {
 public:
  // A connection holds its token until it ends.
  using Token = std::shared_ptr<InboundPeer>;

  // The broker must be registered, which bounds the table.
  Token hold(int32_t broker, int64_t epoch) {
    Token token = std::make_shared<InboundPeer>(epoch);
    const std::scoped_lock lock(mutex_);
    auto& tokens = tokens_[broker];
    // Ended connections are removed only when the vector is full, so that a call takes constant time on average.
    if (tokens.size() == tokens.capacity()) {
      std::erase_if(tokens, [](const auto& each) { return each.expired(); });
      tokens.reserve(2 * tokens.size());
    }
    tokens.emplace_back(token);
    return token;
  }

  bool is_connected(int32_t broker, int64_t epoch, uint64_t now_ns) {
    const std::scoped_lock lock(mutex_);
    return std::ranges::any_of(tokens_[broker], [&](const auto& each) {
      const Token token = each.lock();
      return token != nullptr && token->epoch() == epoch && token->is_in_use(now_ns);
    });
  }

 private:
  std::mutex mutex_;
  std::map<int32_t, std::vector<std::weak_ptr<InboundPeer>>> tokens_;
};

}  // namespace pelton::broker
