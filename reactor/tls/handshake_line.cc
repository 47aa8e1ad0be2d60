#include "reactor/tls/handshake_line.h"

#include <algorithm>
#include <utility>

namespace pelton {
namespace {

constexpr HelperTurn kTurn{.client = HelperTurn::kBrokerShort, .cost_ns = 1'000'000};

}  // namespace

void HandshakeLine::use_helpers(Shard& home, HelperThreads& helpers) {
  home_ = &home;
  helpers_ = &helpers;
}

void HandshakeLine::wait(HandshakeStep& step, bool slow) {
  if (!slow || helpers_ == nullptr) return wait_here(step);
  slow_.push_back(step);
  ++slow_count_;
  send_away();
  if (slow_count_ > kManySlow && !next_turn_.pending()) loop_.at_turn_end(turn_end_);
}

bool HandshakeLine::idle() const {
  return here_.empty() && slow_.empty() && !next_turn_.pending() &&
         std::ranges::all_of(away_, [](const Away& each) { return each.step == nullptr; });
}

// ---------------------------------------------------------------- on the shard

void HandshakeLine::wait_here(HandshakeStep& step) {
  here_.push_back(step);
  if (!next_turn_.pending()) loop_.at_turn_end(turn_end_);
}

void HandshakeLine::carry_out(HandshakeStep& step) {
  if (step.is_wanted()) step.compute();
  step.then();
}

void HandshakeLine::run() {
  uint64_t until_ns = loop_.io().now_ns() + kShareNs;
  while (!here_.empty()) {
    HandshakeStep& first = here_.front();
    first.unlink();
    carry_out(first);
    if (loop_.io().now_ns() >= until_ns) break;
  }
  if (slow_count_ > kManySlow) carry_out(take_slow());
  if ((!here_.empty() || slow_count_ > kManySlow) && !next_turn_.pending()) loop_.post(next_turn_);
}

// ---------------------------------------------------------------- at the helpers

HandshakeStep& HandshakeLine::take_slow() {
  HandshakeStep& first = slow_.front();
  slow_.pop_front();
  --slow_count_;
  return first;
}

void HandshakeLine::send_away() {
  for (Away& away : away_) {
    while (!slow_.empty() && !slow_.front().is_wanted()) wait_here(take_slow());
    if (slow_.empty()) return;
    if (away.step != nullptr) continue;
    away.line = this;
    away.step = &take_slow();
    // All handshakes are one client of the helpers': a crowd of them does not keep others' work waiting.
    if (!helpers_->submit(*home_, away.job, kTurn)) wait_here(*std::exchange(away.step, nullptr));
  }
}

void HandshakeLine::on_return(Away& away) {
  HandshakeStep& step = *std::exchange(away.step, nullptr);
  send_away();
  step.then();
}

}  // namespace pelton
