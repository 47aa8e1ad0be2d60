#include "broker/server/service/check_machine.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/magic.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "broker/control/cluster/member_directories.h"
#include "broker/core/common/descriptors.h"
#include "broker/core/config/ssl_texts.h"
#include "broker/server/service/check_disk.h"
#include "broker/server/service/command_line.h"
#include "broker/server/service/directory_owners.h"
#include "broker/server/service/host_advice.h"
#include "broker/server/service/io_backend.h"
#include "broker/server/startup/missing_mounts.h"
#include "reactor/linux/posix_files.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/format/meta_properties.h"

namespace pelton::broker {
namespace {

struct FileSystemKind {
  uint32_t magic;
  std::string_view name;
  std::string_view risk;
};

constexpr std::string_view kInMemoryRisk = "records are kept only in memory and are lost when the machine restarts";
constexpr std::string_view kSyncRisk = "acknowledged records are durable only if this file system honors fsync";
// <linux/magic.h> lacks some of these numbers, depending on its version. statfs(2) lists most of them.
constexpr std::array<FileSystemKind, 15> kFileSystemKinds = {{
    {EXT4_SUPER_MAGIC, "ext4", {}},
    {XFS_SUPER_MAGIC, "xfs", {}},
    {BTRFS_SUPER_MAGIC, "btrfs", {}},
    {F2FS_SUPER_MAGIC, "f2fs", {}},
    {0x2FC12FC1, "zfs", {}},
    {TMPFS_MAGIC, "tmpfs", kInMemoryRisk},
    {RAMFS_MAGIC, "ramfs", kInMemoryRisk},
    {OVERLAYFS_SUPER_MAGIC, "overlayfs", "records are lost when the container is removed, so mount a volume"},
    {NFS_SUPER_MAGIC, "nfs", kSyncRisk},
    {V9FS_MAGIC, "9p", kSyncRisk},
    {0x65735546, "fuse", kSyncRisk},
    {0xFF534D42, "cifs", kSyncRisk},
    {0xFE534D42, "smb2", kSyncRisk},
    {0x00C36400, "ceph", kSyncRisk},
    {0x786F4256, "vboxsf", kSyncRisk},
}};

// Returns false if the limit is too low.
bool check_descriptor_limit(const BrokerConfig& config, CheckReport& report) {
  constexpr std::string_view kSubject = "open files";
  auto shards = static_cast<size_t>(config.shards);
  if (auto enough = raise_descriptor_limit(shards, config.remote.enabled); !enough) {
    report.error(kExitStart, kSubject, enough.error());
    return false;
  }
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  report.ok(kSubject, fmt::format("the limit is {}, which allows {} connections", limit.rlim_cur,
                                  share_descriptors(shards).connections));
  return true;
}

// Creates the backends of all shards as startup does, because their sum can exceed the limit of locked memory.
void check_io_backend(BrokerConfig config, CheckReport& report) {
  std::string wanted = config.io_backend;
  if (wanted != "epoll") {
    config.io_backend = "io_uring";
    auto ios = make_shard_ios(config);
    if (ios) return report.ok("io_uring", ios->features);
    if (wanted == "io_uring") return report.error(kExitStart, "io_uring", ios.error());
    report.warn("io_uring", "the broker will use epoll, because " + ios.error());
  }
  config.io_backend = "epoll";
  auto ios = make_shard_ios(config);
  if (!ios) return report.error(kExitStart, "epoll", ios.error());
  report.ok("epoll", ios->features);
}

// The kernel looks up the protocol before it requires a connection, so this needs no port. A kernel without the
// protocol returns ENOENT.
bool kernel_offers_tls() {
  constexpr std::string_view kProtocol = "tls";
  constexpr int kNotConnectedInOldKernels = 524;  // This is ENOTSUPP, which has no name in user space.
  int probe = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return false;
  bool offered = setsockopt(probe, IPPROTO_TCP, TCP_ULP, kProtocol.data(), kProtocol.size()) != 0 &&
                 (errno == ENOTCONN || errno == kNotConnectedInOldKernels);
  close(probe);
  return offered;
}

void check_kernel_tls(const BrokerConfig& config, CheckReport& report) {
  constexpr std::string_view kSubject = "kernel TLS";
  if (kernel_offers_tls()) return report.ok(kSubject, "available");
  bool wanted = std::ranges::any_of(config.listeners, [&](const ListenerConfig& listener) {
    return listener.tls && SslTexts(config.layers, listener.name).value("pelton.tls.kernel.offload") != "off";
  });
  if (!wanted) return report.ok(kSubject, "not available, and no client listener would use it");
  report.warn(kSubject, "not available, so TLS listeners encrypt in user space; load the module with modprobe tls");
}

Result<void, std::string> check_writable(const std::filesystem::path& path, bool is_ancestor) {
  std::error_code error;
  std::string where = is_ancestor ? fmt::format("cannot be created in {}: ", path.string()) : "";
  if (!is_directory(path, error)) return std::unexpected(where + (error ? error.message() : "not a directory"));
  if (faccessat(AT_FDCWD, path.c_str(), W_OK | X_OK, AT_EACCESS) == 0) return {};
  SysError why{errno};
  std::string remedy = why.code == EACCES && !is_ancestor ? "; " + ownership_remedy(path) : "";
  return std::unexpected(fmt::format("{}not writable for user {}: {}{}", where, geteuid(), to_string(why), remedy));
}

void check_file_owners(const std::string& subject, const std::string& directory, CheckReport& report) {
  auto foreign = find_foreign_files(directory);
  if (!foreign) return;
  if (foreign->blocks_broker) return report.error(kExitStart, subject, foreign->message);
  report.warn(subject, foreign->message);
}

// Describes the contents of the directory. The first formatted directory sets `owner.cluster_id` if it is empty.
Result<std::string, std::string> check_directory_owner(const std::string& directory, storage::LogDirOptions& owner) {
  constexpr std::streamsize kMaxBytes = 65'536;
  std::string file = directory + "/" + storage::kMetaPropertiesFile;
  if (access(file.c_str(), R_OK) != 0) {
    if (SysError why{errno}; why.code != ENOENT) return std::unexpected(fmt::format("{}: {}", file, to_string(why)));
    if (access((directory + "/__cluster_metadata-0").c_str(), F_OK) != 0) return "not formatted yet";
    return std::unexpected(fmt::format("{} is missing, but the directory holds data; restore the file", file));
  }
  std::string text(kMaxBytes, '\0');
  text.resize(static_cast<size_t>(std::ifstream(file, std::ios::binary).read(text.data(), kMaxBytes).gcount()));
  // Startup formats the directory again if a power loss interrupted the first attempt.
  if (text.empty() || text.contains('\0')) return "not completely formatted";
  auto properties = storage::parse_meta_properties(text);
  if (!properties) return std::unexpected(fmt::format("{}: {}", file, properties.error()));
  if (auto owned = storage::check_owner(file, *properties, owner); !owned) return std::unexpected(owned.error());
  owner.cluster_id = properties->cluster_id;
  return fmt::format("node {} of cluster {}", properties->node_id, properties->cluster_id);
}

void check_log_directory(const BrokerConfig& config, const std::string& directory, storage::LogDirOptions& owner,
                         CheckReport& report) {
  constexpr uint64_t kLowSpaceBytes = 64 << 20;
  std::string subject = "log directory " + directory;
  const auto unmounted =
      check_mount(config, directory, access((directory + "/" + storage::kMetaPropertiesFile).c_str(), F_OK) == 0);
  if (!unmounted) return report.error(kExitStart, subject, unmounted.error());
  if (!unmounted->empty()) report.warn(subject, *unmounted);
  std::filesystem::path existing = nearest_existing(directory);
  if (auto writable = check_writable(existing, existing != directory); !writable)
    return report.error(kExitStart, subject, writable.error());
  check_file_owners(subject, directory, report);
  auto contents = check_directory_owner(directory, owner);
  if (!contents) return report.error(kExitStart, subject, contents.error());
  struct statfs facts{};
  if (statfs(existing.c_str(), &facts) != 0) return report.error(kExitStart, subject, to_string(SysError{errno}));
  advise_on_disk(subject, existing, report);

  auto magic = static_cast<uint32_t>(facts.f_type);
  const auto* kind = std::ranges::find(kFileSystemKinds, magic, &FileSystemKind::magic);
  bool known = kind != kFileSystemKinds.end();
  uint64_t free_bytes = facts.f_bavail * static_cast<uint64_t>(facts.f_frsize);
  std::string text = fmt::format("{}, {} MiB free, {}", known ? kind->name : fmt::format("file system {:#x}", magic),
                                 free_bytes >> 20, *contents);
  std::string risks = known && !kind->risk.empty() ? fmt::format("; {}", kind->risk) : "";
  // A file system without a size limit reports no blocks.
  if (facts.f_blocks > 0 && free_bytes < kLowSpaceBytes) risks += "; the file system is almost full";
  if (risks.empty()) return report.ok(subject, text);
  report.warn(subject, text + risks);
}

// Checks that the directories suit process.roles. The controllers are not contacted.
void check_role(const BrokerConfig& config, const std::string& cluster_id, CheckReport& report) {
  PosixFiles files;
  if (!config.cluster.enabled) {
    for (const std::string& directory : config.log_dirs) {
      if (auto alone = check_not_member(files, directory); !alone) report.error(kExitStart, "cluster", alone.error());
    }
    return;
  }
  const std::string& first = config.metadata_log_dir.empty() ? config.log_dirs.front() : config.metadata_log_dir;
  if (cluster_id.empty()) return report.error(kExitStart, "cluster", first + ": " + storage::kNoClusterId);
  if (auto found = inspect_local_metadata(files, config, first); !found)
    return report.error(kExitStart, "cluster", found.error());
  report.ok("cluster",
            fmt::format("broker {} of cluster {}; the controllers were not contacted", config.node_id, cluster_id));
}

}  // namespace

void check_machine(const BrokerConfig& config, bool test_disk, CheckReport& report) {
  if (check_descriptor_limit(config, report)) check_io_backend(config, report);
  check_kernel_tls(config, report);
  storage::LogDirOptions owner{.path = {}, .node_id = config.node_id, .cluster_id = config.cluster_id};
  std::vector<std::string> usable;
  for (const std::string& directory : all_log_directories(config)) {
    const int earlier_errors = report.errors();
    check_log_directory(config, directory, owner, report);
    if (report.errors() == earlier_errors) usable.push_back(directory);
  }
  if (config.remote.enabled) check_file_owners("pelton.remote.cache.dir", config.remote.cache_dir, report);
  for (const std::string& warning : warn_about_running_as_root(config)) report.warn("user", warning);
  check_role(config, owner.cluster_id, report);
  if (test_disk) test_disks(usable, config.journal_bytes > 0, report);
}

}  // namespace pelton::broker
