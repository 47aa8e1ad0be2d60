// InboundPeers knows which other brokers have a connection open to this one. Any thread may use it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string_view>

namespace pelton::broker {

// The client id of a Pelton broker is this text and its node id.
inline constexpr std::string_view kPeerClientPrefix = "pelton-broker-";

class InboundPeers {
 public:
  // A connection holds it until it ends. Its value is the broker's epoch.
  using Token = std::shared_ptr<const int64_t>;

  // The broker must be registered, which bounds the table. Tokens of its earlier epochs stop counting.
  // It returns null for an earlier epoch, which a shard with older metadata may still have.
  Token hold(int32_t broker, int64_t epoch) {
    const std::scoped_lock lock(mutex_);
    Token token = tokens_[broker].lock();
    if (token != nullptr && *token > epoch) return nullptr;
    if (token == nullptr || *token != epoch) tokens_[broker] = token = std::make_shared<const int64_t>(epoch);
    return token;
  }

  bool is_connected(int32_t broker, int64_t epoch) {
    const std::scoped_lock lock(mutex_);
    const Token token = tokens_[broker].lock();
    return token != nullptr && *token == epoch;
  }

 private:
  std::mutex mutex_;
  std::map<int32_t, std::weak_ptr<const int64_t>> tokens_;
};

}  // namespace pelton::broker
