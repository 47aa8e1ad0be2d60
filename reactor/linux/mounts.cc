#include "reactor/linux/mounts.h"

#include <fmt/format.h>
#include <mntent.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <string_view>
#include <system_error>

namespace pelton {
namespace {

namespace fs = std::filesystem;

struct DeclaredMount {
  std::string file;
  std::string source;
  std::string point;
  std::string type;
  std::string options;
};

// mountinfo writes a space, tab, newline or backslash in a path as a backslash and three octal digits.
std::string unescape_mount_path(std::string_view text) {
  std::string path;
  while (!text.empty()) {
    unsigned char code = 0;
    const bool escaped = text.size() >= 4 && text.front() == '\\' &&
                         std::from_chars(text.begin() + 1, text.begin() + 4, code, 8).ec == std::errc();
    path += escaped ? static_cast<char>(code) : text.front();
    text.remove_prefix(escaped ? 4 : 1);
  }
  return path;
}

void add_fstab(const std::string& root, std::vector<DeclaredMount>& declared) {
  FILE* table = ::setmntent((root + "/etc/fstab").c_str(), "re");
  if (table == nullptr) return;
  mntent entry{};
  std::array<char, 8192> buffer{};
  while (::getmntent_r(table, &entry, buffer.data(), buffer.size()) != nullptr) {
    declared.push_back({"/etc/fstab", entry.mnt_fsname, entry.mnt_dir, entry.mnt_type, entry.mnt_opts});
  }
  ::endmntent(table);
}

DeclaredMount read_mount_unit(const fs::path& file) {
  DeclaredMount unit{.file = file};
  std::ifstream lines(file);
  for (std::string line; std::getline(lines, line);) {
    std::string key;
    std::string value;
    std::istringstream words(line.replace(std::min(line.find('='), line.size()), 1, " "));
    std::getline(words >> key >> std::ws, value);
    value.erase(value.find_last_not_of(" \t\r") + 1);
    if (key == "What") unit.source = value;
    if (key == "Where") unit.point = value;
    if (key == "Type") unit.type = value;
    if (key == "Options") unit.options = value;
  }
  return unit;
}

// An earlier directory overrides or masks the units of later ones (systemd.unit(5)). Generated units repeat fstab.
void add_mount_units(const std::string& root, std::vector<DeclaredMount>& declared) {
  std::set<fs::path> names;
  for (const std::string prefix : {"/etc", "/run", "/usr/local/lib", "/usr/lib"}) {
    std::error_code error;
    for (fs::directory_iterator at(root + prefix + "/systemd/system", error), end; at != end; at.increment(error)) {
      fs::path file = at->path();
      if (file.extension() != ".mount" || !names.insert(file.filename()).second) continue;
      const DeclaredMount unit = read_mount_unit(file);
      // Distributions ship a unit for /tmp, which is also there in a container that does not run systemd.
      if (prefix.starts_with("/usr") && unit.type == "tmpfs") continue;
      std::error_code absent;
      if (!fs::exists(file.replace_extension(".automount"), absent)) declared.push_back(unit);
    }
  }
}

bool is_expected(const DeclaredMount& mount) {
  const auto has = [options = "," + mount.options + ","](std::string_view name) {
    return options.contains(fmt::format(",{},", name));
  };
  return mount.point.starts_with('/') && mount.type != "swap" && mount.source != mount.point && !has("noauto") &&
         !has("x-systemd.automount");
}

// It ends in a slash, so that a prefix is a whole directory.
std::string resolved(const fs::path& path) {
  std::error_code error;
  const fs::path absolute = fs::absolute(path, error);
  const fs::path real = fs::weakly_canonical(absolute, error);
  return ((error ? absolute : real) / "").lexically_normal();
}

// A sandbox such as systemd's ReadWritePaths= binds a directory to itself, whether or not its disk is mounted.
bool binds_itself(const Mount& mount, const std::vector<Mount>& all) {
  const auto parent = std::ranges::find(all, mount.parent_id, &Mount::id);
  if (parent == all.end() || parent->device != mount.device) return false;
  // A btrfs subvolume may be mounted at the place where its parent has it.
  if ((mount.super_options + ",").contains("subvol=" + mount.root + ",")) return false;
  const fs::path covered = parent->root / fs::path(mount.point).lexically_relative(parent->point) / "";
  return covered.lexically_normal() == fs::path(mount.root) / "";
}

}  // namespace

std::vector<Mount> read_mounts(const std::string& root) {
  std::vector<Mount> mounts;
  std::ifstream lines(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(lines, line);) {
    const size_t dash = line.find(" - ");
    if (dash == std::string::npos) continue;
    Mount mount;
    std::istringstream(line) >> mount.id >> mount.parent_id >> mount.device >> mount.root >> mount.point;
    std::istringstream(line.substr(dash + 3)) >> mount.type;
    mount.super_options = line.substr(line.rfind(' ') + 1);
    mount.root = unescape_mount_path(mount.root);
    mount.point = unescape_mount_path(mount.point);
    mounts.push_back(mount);
  }
  return mounts;
}

std::optional<std::string> describe_missing_mount(const std::string& path, const std::string& root) {
  const std::vector<Mount> mounts = read_mounts(root);
  if (mounts.empty()) return std::nullopt;
  std::vector<DeclaredMount> declared;
  add_fstab(root, declared);
  add_mount_units(root, declared);
  const std::string directory = resolved(path);
  const auto is_mount_at = [&](const std::string& point) {
    return [&mounts, point](const Mount& mount) { return mount.point + "/" == point && !binds_itself(mount, mounts); };
  };
  for (const DeclaredMount& each : declared) {
    const std::string written = (fs::path(each.point) / "").lexically_normal();
    // Resolving a mounted point could wait for its disk, which may be a hung one of another program.
    if (!is_expected(each) || std::ranges::any_of(mounts, is_mount_at(written))) continue;
    const std::string point = resolved(each.point);
    if (point != "/" && directory.starts_with(point) && std::ranges::none_of(mounts, is_mount_at(point))) {
      return fmt::format("{} declares the mount point {}, which is not mounted", each.file, each.point);
    }
  }
  return std::nullopt;
}

}  // namespace pelton
