#include "reactor/linux/deferred_discards.h"

#include <fmt/format.h>
#include <sys/sysmacros.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <system_error>

namespace pelton::posix {
namespace {

std::string read_kernel_text(const std::filesystem::path& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

// ext4 without a journal discards blocks while it frees them.
bool lacks_ext4_journal(uint64_t device) {
  std::error_code ignored;
  const std::filesystem::path block =
      std::filesystem::read_symlink(fmt::format("/sys/dev/block/{}:{}", major(device), minor(device)), ignored);
  return read_kernel_text("/sys/fs/ext4" / block.filename() / "journal_task").starts_with("<none>");
}

}  // namespace

// The device is the third field of a line, and the options of the file system are the last one.
bool is_mounted_with_discard(std::string_view mountinfo, uint64_t device) {
  const std::string wanted = fmt::format("{}:{}", major(device), minor(device));
  std::istringstream lines{std::string(mountinfo)};
  for (std::string line; std::getline(lines, line);) {
    std::string field;
    std::istringstream(line) >> field >> field >> field;
    if (field == wanted) return ("," + line.substr(line.rfind(' ') + 1) + ",").contains(",discard,");
  }
  return false;
}

bool defers_discards(uint64_t device) {
  thread_local std::map<uint64_t, bool> known;
  const auto [entry, is_new] = known.try_emplace(device);
  if (is_new) {
    entry->second =
        is_mounted_with_discard(read_kernel_text("/proc/self/mountinfo"), device) && !lacks_ext4_journal(device);
  }
  return entry->second;
}

}  // namespace pelton::posix
