#include "reactor/linux/cgroup.h"

#include <fmt/format.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <fstream>
#include <sstream>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "reactor/linux/mounts.h"

namespace pelton {
namespace {

// cgroup v1 shows "no limit" as the largest multiple of the page size below 2^63.
constexpr uint64_t kUnlimitedBytes = uint64_t{1} << 62;

std::vector<std::string> split_at(std::string_view text, char separator) {
  std::vector<std::string> parts;
  std::istringstream stream{std::string(text)};
  for (std::string part; std::getline(stream, part, separator);) parts.push_back(part);
  return parts;
}

bool list_contains(std::string_view list, std::string_view name) {
  return std::ranges::count(split_at(list, ','), name) > 0;
}

std::vector<std::string> read_lines(const std::string& path) {
  std::vector<std::string> lines;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) lines.push_back(line);
  return lines;
}

// Returns nothing for "max", -1, and any other text that is not a limit.
std::optional<uint64_t> parse_limit(std::string_view digits) {
  uint64_t value = 0;
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), value);
  if (error != std::errc() || end != digits.end() || value == 0 || value >= kUnlimitedBytes) return std::nullopt;
  return value;
}

// Reads the space-separated field `index` of the first line that starts with `prefix`.
std::optional<uint64_t> read_limit(const std::string& path, size_t index = 0, std::string_view prefix = "") {
  for (const std::string& line : read_lines(path)) {
    if (!line.starts_with(prefix)) continue;
    const std::vector<std::string> fields = split_at(line, ' ');
    return index < fields.size() ? parse_limit(fields[index]) : std::nullopt;
  }
  return std::nullopt;
}

// Returns the process's cgroup in the v1 hierarchy of `controller`, or in the v2 hierarchy if that name is empty.
std::optional<std::string> own_cgroup(const std::string& root, std::string_view controller) {
  for (const std::string& line : read_lines(root + "/proc/self/cgroup")) {
    const size_t first = line.find(':');
    const size_t second = first == std::string::npos ? first : line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string names = line.substr(first + 1, second - first - 1);
    if (controller.empty() ? names.empty() : list_contains(names, controller)) return line.substr(second + 1);
  }
  return std::nullopt;
}

// Returns the directories of the process's cgroup and of its ancestors, in every mount that shows them. A container's
// mount starts at the container's cgroup, so the mount's root is removed from the path.
std::vector<std::string> cgroup_directories(const std::string& root, std::string_view controller) {
  std::vector<std::string> directories;
  const std::optional<std::string> own = own_cgroup(root, controller);
  if (!own) return directories;
  for (const Mount& mount : read_mounts(root)) {
    const bool has_controller = mount.type == "cgroup" && list_contains(mount.super_options, controller);
    if (controller.empty() ? mount.type != "cgroup2" : !has_controller) continue;
    std::string top = mount.root;
    if (top == "/") top.clear();
    if (!(*own + "/").starts_with(top + "/")) continue;
    const std::vector<std::string> names = split_at(own->substr(top.size()), '/');
    if (std::ranges::count(names, "..") > 0) continue;  // The process is outside of the namespace of this mount.
    directories.push_back(root + mount.point);
    for (const std::string& name : names) {
      if (!name.empty()) directories.push_back(directories.back() + "/" + name);
    }
  }
  return directories;
}

void lower_quota(CgroupLimits& limits, std::optional<uint64_t> quota_us, std::optional<uint64_t> period_us) {
  if (!quota_us || !period_us) return;
  const double cores = static_cast<double>(*quota_us) / static_cast<double>(*period_us);
  limits.cpu_quota = std::min(limits.cpu_quota.value_or(cores), cores);
}

void lower_memory(CgroupLimits& limits, const std::string& directory, std::optional<uint64_t> bytes) {
  if (!bytes || *bytes >= limits.memory_bytes.value_or(kUnlimitedBytes)) return;
  limits.memory_bytes = bytes;
  limits.memory_stat_path = directory + "/memory.stat";
}

// The kernel limits whole disks, so a partition has the limits of its disk.
std::string whole_disk(const std::string& root, uint64_t device) {
  std::string own = fmt::format("{}:{}", major(device), minor(device));
  const std::string directory = root + "/sys/dev/block/" + own;
  if (read_lines(directory + "/partition").empty()) return own;
  const std::vector<std::string> disk = read_lines(directory + "/../dev");
  return disk.empty() ? own : disk.front();
}

// Returns the sum of the numbers that follow these keys for `disk`. The files have lines such as "8:0 wios=5",
// "8:0 Write 5" and "8:0 5", where the key is the disk itself. Some kernels omit the end of a line without numbers.
uint64_t read_disk_value(const std::string& path, const std::string& disk, std::string_view keys) {
  uint64_t sum = 0;
  bool is_of_disk = false;
  std::string key;
  for (std::string& line : read_lines(path)) {
    std::ranges::replace(line, '=', ' ');
    for (std::string& word : split_at(line, ' ')) {
      if (word.contains(':')) is_of_disk = word == disk;
      if (is_of_disk && (keys.empty() ? key == disk : list_contains(keys, key))) sum += parse_limit(word).value_or(0);
      key = std::move(word);
    }
  }
  return sum;
}

// These name one limit and its counter in a cgroup's directory. The keys are separated by commas.
struct IoLimitNames {
  const char* limit_file;
  const char* limit_key;
  const char* counter_file;
  const char* counter_keys;
};
// The order is that of IoLimits.
using IoLimitTable = std::array<IoLimitNames, 4>;
constexpr IoLimitTable kV2IoLimits{{
    {"/io.max", "rbps", "/io.stat", "rbytes"},
    {"/io.max", "riops", "/io.stat", "rios"},
    {"/io.max", "wbps", "/io.stat", "wbytes"},
    {"/io.max", "wiops", "/io.stat", "wios,dios"},
}};
constexpr IoLimitTable kV1IoLimits{{
    {"/blkio.throttle.read_bps_device", "", "/blkio.throttle.io_service_bytes", "Read"},
    {"/blkio.throttle.read_iops_device", "", "/blkio.throttle.io_serviced", "Read"},
    {"/blkio.throttle.write_bps_device", "", "/blkio.throttle.io_service_bytes", "Write"},
    {"/blkio.throttle.write_iops_device", "", "/blkio.throttle.io_serviced", "Write,Discard"},
}};

class CgroupIoLimits final : public IoLimitSource {
 public:
  CgroupIoLimits(std::string disk, std::vector<std::string> directories, const IoLimitTable& names)
      : disk_(std::move(disk)), directories_(std::move(directories)), names_(names) {}

  void refresh() override {
    lowest_ = {};
    for (const std::string& directory : directories_) {
      for (size_t i = 0; i < names_.size(); ++i) {
        const uint64_t limit = read_disk_value(directory + names_[i].limit_file, disk_, names_[i].limit_key);
        // Of two equal limits, the ancestor's counts, because more processes share it.
        const bool is_lower = limit > 0 && (lowest_[i].per_second == 0 || limit < lowest_[i].per_second);
        if (is_lower) lowest_[i] = {limit, directory + names_[i].counter_file};
      }
    }
  }
  IoLimits read() override { return {{{read_one(0), read_one(1)}, {read_one(2), read_one(3)}}}; }

 private:
  struct Lowest {
    uint64_t per_second = 0;
    std::string counter_path;
  };

  [[nodiscard]] IoLimit read_one(size_t i) const {
    if (lowest_[i].per_second == 0) return {};
    return {lowest_[i].per_second, read_disk_value(lowest_[i].counter_path, disk_, names_[i].counter_keys)};
  }

  const std::string disk_;
  const std::vector<std::string> directories_;
  const IoLimitTable names_;
  std::array<Lowest, 4> lowest_;
};

}  // namespace

CgroupLimits read_cgroup_limits(const std::string& root) {
  CgroupLimits limits;
  for (const std::string& directory : cgroup_directories(root, "")) {
    lower_quota(limits, read_limit(directory + "/cpu.max"), read_limit(directory + "/cpu.max", 1));
    lower_memory(limits, directory, read_limit(directory + "/memory.max"));
    // Above memory.high, the kernel slows the process down until it is of no use.
    lower_memory(limits, directory, read_limit(directory + "/memory.high"));
  }
  for (const std::string& directory : cgroup_directories(root, "cpu")) {
    lower_quota(limits, read_limit(directory + "/cpu.cfs_quota_us"), read_limit(directory + "/cpu.cfs_period_us"));
  }
  for (const std::string& directory : cgroup_directories(root, "memory")) {
    lower_memory(limits, directory, read_limit(directory + "/memory.limit_in_bytes"));
    // This value includes the ancestors that the mount does not show.
    lower_memory(limits, directory, read_limit(directory + "/memory.stat", 1, "hierarchical_memory_limit "));
  }
  return limits;
}

uint64_t read_cgroup_throttled_ns(const std::string& root) {
  uint64_t throttled_ns = 0;
  for (const std::string& directory : cgroup_directories(root, ""))
    throttled_ns += 1000 * read_limit(directory + "/cpu.stat", 1, "throttled_usec ").value_or(0);
  for (const std::string& directory : cgroup_directories(root, "cpu"))
    throttled_ns += read_limit(directory + "/cpu.stat", 1, "throttled_time ").value_or(0);
  return throttled_ns;
}

// The controller is in only one hierarchy. In v1, the limits of a cgroup do not apply to its children.
std::unique_ptr<IoLimitSource> open_cgroup_io_limits(uint64_t device, const std::string& root) {
  const std::vector<std::string> v1 = cgroup_directories(root, "blkio");
  const std::string disk = whole_disk(root, device);
  if (!v1.empty()) return std::make_unique<CgroupIoLimits>(disk, std::vector{v1.back()}, kV1IoLimits);
  return std::make_unique<CgroupIoLimits>(disk, cgroup_directories(root, ""), kV2IoLimits);
}

}  // namespace pelton
