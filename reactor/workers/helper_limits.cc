#include "reactor/workers/helper_limits.h"

namespace pelton {
namespace {

using Counts = std::unordered_map<uint64_t, size_t>;

size_t count_of(const Counts& counts, uint64_t key) {
  auto found = counts.find(key);
  return found == counts.end() ? 0 : found->second;
}

void count_down(Counts& counts, uint64_t key) {
  if (auto found = counts.find(key); --found->second == 0) counts.erase(found);
}

}  // namespace

bool HelperAdmission::admit(const HelperTurn& turn) {
  if (total_ >= limits_.total || count_of(clients_, turn.client) >= limits_.of_client ||
      count_of(addresses_, turn.address) >= limits_.of_address)
    return false;
  ++total_;
  ++clients_[turn.client];
  ++addresses_[turn.address];
  return true;
}

void HelperAdmission::came_home(const HelperTurn& turn) {
  --total_;
  count_down(clients_, turn.client);
  count_down(addresses_, turn.address);
}

bool HelperMemory::may_lend(const HelperLoan& loan, size_t bytes) const {
  size_t lent = lent_;
  if (lent == 0 || lent + bytes <= limit_) return true;
  const HelperLoan* overdrawn = overdrawn_;
  return overdrawn == &loan || (overdrawn == nullptr && loan.bytes > 0);
}

void HelperMemory::lend(HelperLoan& loan, size_t bytes) {
  loan.bytes += bytes;
  if ((lent_ += bytes) > limit_) overdrawn_ = &loan;
}

void HelperMemory::take_back(HelperLoan& loan, size_t bytes) {
  lent_ -= bytes;
  const HelperLoan* paid = &loan;
  if ((loan.bytes -= bytes) == 0) overdrawn_.compare_exchange_strong(paid, nullptr);
}

}  // namespace pelton
