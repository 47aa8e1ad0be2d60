#include "broker/core/metadata/quorum_state.h"

#include <algorithm>
#include <charconv>
#include <string_view>

namespace pelton::broker {
namespace {

constexpr size_t kMaxQuorumStateBytes = size_t{64} << 10;

// Returns the number after each occurrence of the quoted field name.
std::vector<int32_t> json_numbers(std::string_view text, std::string_view field) {
  std::vector<int32_t> numbers;
  for (size_t found = text.find(field); found != std::string_view::npos; found = text.find(field)) {
    text.remove_prefix(std::min(text.find_first_not_of(": \t\r\n", found + field.size()), text.size()));
    int32_t number = 0;
    if (std::from_chars(text.data(), text.data() + text.size(), number).ec == std::errc{}) numbers.push_back(number);
  }
  return numbers;
}

}  // namespace

QuorumState read_quorum_state(FileSystem& files, const std::string& directory) {
  std::string text = read_file(files, directory + "/" + kQuorumStateFile, kMaxQuorumStateBytes).value_or("");
  QuorumState state;
  if (auto ids = json_numbers(text, R"("leaderId")"); !ids.empty()) state.leader_id = ids.front();
  if (auto epochs = json_numbers(text, R"("leaderEpoch")"); !epochs.empty()) state.leader_epoch = epochs.front();
  state.voters = json_numbers(text, R"("voterId")");
  return state;
}

}  // namespace pelton::broker
