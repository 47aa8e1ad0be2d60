// ControllerOutage: collects why each controller fails to serve the metadata, and logs the reasons while that lasts.
//
// The metadata observer owns it. An ordinary election ends before the first warning.
//
// The reasons are logged together after 5 s, and then every 30 s.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace pelton::broker {

class ControllerOutage {
 public:
  // Replaces the reason of this address, and logs all reasons if a warning is due.
  void note(const std::string& address, const std::string& reason, uint64_t now_ns);
  // The active controller has served a request.
  void end(uint64_t now_ns);
  [[nodiscard]] std::string reasons() const;

 private:
  std::map<std::string, std::string> reasons_;  // It is empty outside an outage.
  uint64_t since_ns_ = 0;
  uint64_t next_warning_ns_ = 0;
  bool warned_ = false;
};

}  // namespace pelton::broker
