#include "broker/server/service/directory_owners.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "reactor/linux/posix_files.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/format/journal_file.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

std::string name_of_user(uid_t user) {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> buffer{};
  getpwuid_r(user, &entry, buffer.data(), buffer.size(), &found);
  return found != nullptr ? found->pw_name : std::to_string(user);
}

// The path has no symbolic link, which chown -R would not follow.
std::string chown_command(uid_t user, const std::string& directory) {
  std::error_code error;
  std::string path = std::filesystem::weakly_canonical(std::filesystem::absolute(directory, error), error);
  if (error) path = directory;
  if (path.find_first_of(" \t\"'\\$`&|;<>()*?[]{}!#") == std::string::npos)
    return fmt::format("chown -R {} {}", name_of_user(user), path);
  std::string quoted;
  for (const char byte : path) quoted += byte == '\'' ? R"('\'')" : std::string(1, byte);
  return fmt::format("chown -R {} '{}'", name_of_user(user), quoted);
}

// The broker replaces its other files by renaming, or they are not its own.
bool is_written_in_place(std::string_view name) {
  return name == storage::kLockFile || name.starts_with(storage::kDurableMarks) || storage::is_journal_file(name) ||
         storage::parse_partition_directory(name) || storage::parse_future_directory(name);
}

class ForeignFileSearch {
 public:
  explicit ForeignFileSearch(const struct stat& directory)
      : user_(geteuid() == 0 ? directory.st_uid : geteuid()), group_(directory.st_gid) {}

  std::optional<ForeignFiles> search(const std::string& directory) {
    if (user_ == 0) return std::nullopt;
    for (const DirectoryEntry& entry : list(directory)) {
      if (entry.name == "lost+found") continue;
      const std::string path = directory + "/" + entry.name;
      const bool essential = is_written_in_place(entry.name);
      inspect(path, essential);
      if (!entry.is_directory) continue;
      for (const DirectoryEntry& inner : list(path)) inspect(path + "/" + inner.name, essential);
    }
    if (count_ == 0) return std::nullopt;
    return ForeignFiles{
        fmt::format("user {0} cannot write {1}{2}{3}; if the broker runs as {0}, stop it and run: {4}",
                    name_of_user(user_), example_,
                    count_ > 1 ? fmt::format(", and {} more of other users", count_ - 1) : "",
                    essential_ ? ", so partitions would be offline" : "", chown_command(user_, directory)),
        essential_ && geteuid() != 0};
  }

 private:
  static std::vector<DirectoryEntry> list(const std::string& path) {
    return PosixFiles().list(path).value_or(std::vector<DirectoryEntry>());
  }

  // A group or an ACL may give access, as fsGroup does in Kubernetes. Root can only judge by the mode.
  [[nodiscard]] bool is_writable(const std::string& path, const struct stat& status) const {
    const int wanted = R_OK | W_OK | (S_ISDIR(status.st_mode) ? X_OK : 0);
    if (geteuid() != 0) return faccessat(AT_FDCWD, path.c_str(), wanted, AT_EACCESS) == 0 || errno != EACCES;
    const auto granted = static_cast<int>(status.st_gid == group_ ? status.st_mode >> 3 : status.st_mode);
    return (granted & wanted) == wanted;
  }

  void inspect(const std::string& path, bool essential) {
    struct stat status{};
    if (stat(path.c_str(), &status) != 0 || status.st_uid == user_ || is_writable(path, status)) return;
    if (count_++ == 0 || (essential && !essential_))
      example_ = fmt::format("{}, which belongs to {}", path, name_of_user(status.st_uid));
    essential_ = essential_ || essential;
  }

  uid_t user_;
  gid_t group_;
  size_t count_ = 0;
  bool essential_ = false;
  std::string example_;
};

}  // namespace

std::vector<std::string> all_log_directories(const BrokerConfig& config) {
  std::vector<std::string> directories;
  if (!config.metadata_log_dir.empty()) directories.push_back(config.metadata_log_dir);
  for (const std::string& directory : config.log_dirs)
    if (directory != config.metadata_log_dir) directories.push_back(directory);
  return directories;
}

std::filesystem::path nearest_existing(std::filesystem::path path) {
  std::error_code ignored;
  auto is_missing = [&] { return symlink_status(path, ignored).type() == std::filesystem::file_type::not_found; };
  while (path.has_relative_path() && is_missing()) path = path.parent_path();
  return path.empty() ? "." : path;
}

std::vector<std::string> warn_about_running_as_root(const BrokerConfig& config) {
  if (geteuid() != 0) return {};
  std::vector<std::string> directories = all_log_directories(config);
  if (config.remote.enabled && !config.remote.cache_dir.empty()) directories.push_back(config.remote.cache_dir);
  std::vector<std::string> warnings;
  for (const std::string& directory : directories) {
    const std::string existing = nearest_existing(directory);
    struct stat status{};
    if (stat(existing.c_str(), &status) != 0 || status.st_uid == 0) continue;
    warnings.push_back(
        fmt::format("This process runs as root, but {0} belongs to user {1}, who could not write the files that root "
                    "creates there; run the broker as {1}, or afterwards run: {2}",
                    existing, name_of_user(status.st_uid), chown_command(status.st_uid, directory)));
  }
  return warnings;
}

std::string ownership_remedy(const std::string& directory) {
  return fmt::format("if the broker runs as {}, run: {}", name_of_user(geteuid()), chown_command(geteuid(), directory));
}

std::optional<ForeignFiles> find_foreign_files(const std::string& directory) {
  struct stat status{};
  if (stat(directory.c_str(), &status) != 0) return std::nullopt;
  return ForeignFileSearch(status).search(directory);
}

}  // namespace pelton::broker
