#include "storage/object/directory_driver.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <random>
#include <utility>
#include <vector>

#include "storage/object/s3_signer.h"

namespace pelton::storage {
namespace {

std::unexpected<StoreError> directory_failure(SysError error = {errno}) {
  bool refused = error.code == EACCES || error.code == EPERM || error.code == EROFS || error.code == ENAMETOOLONG;
  return store_failure(refused ? StoreError::Kind::kRefused : StoreError::Kind::kUnavailable, to_string(error));
}

// Returns the directories above a key, from the root (".") downwards.
std::vector<std::string> parents_of(const std::string& key) {
  std::vector<std::string> parents{"."};
  for (size_t slash = key.find('/'); slash != std::string::npos; slash = key.find('/', slash + 1))
    parents.push_back(key.substr(0, slash));
  return parents;
}

// One operation. All paths are relative to the root.
class DirectoryCall {
 public:
  DirectoryCall(int root, StoreOperation& operation) : root_(root), operation_(operation), key_(operation.key) {}

  StoreResult<void> put() {
    if (::mkdirat(root_, kUploadDirectory, 0777) != 0 && errno != EEXIST) return directory_failure();
    if (auto swept = remove_stale_uploads(); !swept) return swept;
    std::string upload = fmt::format("{}{:08x}", upload_prefix(), std::random_device()());
    StoreFd file(::openat(root_, upload.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
    if (file.get() < 0) return directory_failure();
    StoreResult<void> done = write_and_sync(file.get());
    file.reset(-1);
    if (done) done = publish(upload);
    if (!done) ::unlinkat(root_, upload.c_str(), 0);
    return done;
  }

  StoreResult<void> get() {
    StoreFd file(::openat(root_, key_.c_str(), O_RDONLY | O_CLOEXEC));
    if (file.get() < 0 && errno == ENOENT) return store_failure(StoreError::Kind::kNotFound, "no such object");
    struct stat info{};
    if (file.get() < 0 || ::fstat(file.get(), &info) != 0) return directory_failure();
    auto size = static_cast<uint64_t>(info.st_size);
    auto [start, length] = operation_.range;
    bool whole = operation_.type == StoreOperation::Type::kGet;
    if (whole ? size > length : size < start + length)
      return store_failure(StoreError::Kind::kDamaged, fmt::format("the object has the unexpected size {}", size));
    if (whole) length = size;
    std::vector<uint8_t> buffer;
    for (uint64_t done = 0; done < length; done += buffer.size()) {
      buffer.resize(std::min(length - done, kStoreBufferBytes));
      if (Status read = pread_all(file.get(), buffer, start + done); !read) return directory_failure(read.error());
      if (auto written = operation_.write_target(done, buffer); !written) return written;
    }
    return {};
  }

  StoreResult<void> remove() {
    if (auto swept = remove_stale_uploads(); !swept) return swept;
    if (::unlinkat(root_, key_.c_str(), 0) != 0 && errno != ENOENT) return directory_failure();
    for (std::vector<std::string> parents = parents_of(key_); !parents.empty(); parents.pop_back()) {
      ::unlinkat(root_, parents.back().c_str(), AT_REMOVEDIR);  // It fails unless the directory is empty.
      Status synced = sync_directory(parents.back());
      if (synced) break;
      if (synced.error().code != ENOENT) return directory_failure(synced.error());
    }
    return {};
  }

  // Adds the objects under `directory` to the page until it is full. The token is the last key of the previous page.
  StoreResult<void> list(const std::string& directory) {
    auto paths = entries(directory);
    if (!paths) return std::unexpected(paths.error());
    const std::string& after = operation_.token;
    std::erase_if(*paths, [&](const std::string& path) {
      bool has_later_keys = path > after || (path.ends_with('/') && after.starts_with(path));
      return !has_later_keys || !path.starts_with(key_) || path.starts_with(kUploadDirectory);
    });
    std::ranges::sort(*paths);
    for (const std::string& path : *paths) {
      if (auto added = path.ends_with('/') ? list(path) : add_to_page(path); !added) return added;
      if (!operation_.output.page.next_token.empty()) break;
    }
    return {};
  }

 private:
  [[nodiscard]] std::string upload_prefix() const { return fmt::format("{}/{}.", kUploadDirectory, sha256_hex(key_)); }

  // An earlier upload of the key may still be running, on any broker. Without its file, it cannot take effect later.
  StoreResult<void> remove_stale_uploads() {
    constexpr time_t kMaxAgeSeconds = 86'400;
    auto uploads = entries(fmt::format("{}/", kUploadDirectory));
    if (!uploads) return std::unexpected(uploads.error());
    std::string own = upload_prefix();
    for (const std::string& path : *uploads) {
      struct stat info{};
      if (path.starts_with(own) ||
          (::fstatat(root_, path.c_str(), &info, 0) == 0 && info.st_mtime < std::time(nullptr) - kMaxAgeSeconds))
        ::unlinkat(root_, path.c_str(), 0);
    }
    return operation_.heartbeat();
  }

  StoreResult<void> write_and_sync(int file) {
    // One sync of a whole segment could exceed the timeout, and its dirty pages could throttle the appends to logs.
    constexpr uint64_t kSyncBytes = 64 * kStoreBufferBytes;
    std::vector<uint8_t> buffer;
    for (uint64_t done = 0; done < operation_.range.length; done += buffer.size()) {
      if (done > 0 && done % kSyncBytes == 0 && ::fdatasync(file) != 0) return directory_failure();
      buffer.resize(std::min(operation_.range.length - done, kStoreBufferBytes));
      if (auto read = operation_.read_source(done, buffer); !read) return read;
      if (Status written = pwrite_all(file, buffer, done); !written) return directory_failure(written.error());
    }
    if (::fsync(file) != 0) return directory_failure();
    return operation_.heartbeat();
  }

  StoreResult<void> publish(const std::string& upload) {
    constexpr int kMaxAttempts = 16;  // The deletion of another key may remove a parent while it is still empty.
    std::vector<std::string> parents = parents_of(key_);
    for (int attempt = 1; ::renameat(root_, upload.c_str(), root_, key_.c_str()) != 0; ++attempt) {
      if (errno != ENOENT || attempt == kMaxAttempts) return directory_failure();
      for (const std::string& parent : parents)
        if (::mkdirat(root_, parent.c_str(), 0777) != 0 && errno != EEXIST && errno != ENOENT)
          return directory_failure();
    }
    // Another upload may have created a parent without having synced it yet.
    for (const std::string& parent : parents)
      if (Status synced = sync_directory(parent); !synced) return directory_failure(synced.error());
    return {};
  }

  // EINVAL means that the file system has no sync for directories, which is so for some network file systems.
  [[nodiscard]] Status sync_directory(const std::string& path) const {
    StoreFd directory(::openat(root_, path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (directory.get() < 0 || (::fsync(directory.get()) != 0 && errno != EINVAL)) return last_sys_error();
    return {};
  }

  // The path of a directory ends with a slash, so that paths sort as their keys do. A missing directory is empty.
  StoreResult<std::vector<std::string>> entries(const std::string& directory) {
    std::vector<std::string> paths;
    StoreFd opened(::openat(root_, ("./" + directory).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (opened.get() < 0 && errno == ENOENT) return paths;
    if (opened.get() < 0) return directory_failure();
    alignas(dirent64) char buffer[32 << 10];
    while (true) {
      ssize_t size = ::getdents64(opened.get(), buffer, sizeof buffer - sizeof(dirent64));
      if (size < 0 && errno != ENOENT) return directory_failure();
      if (auto wanted = operation_.heartbeat(); !wanted) return std::unexpected(wanted.error());
      if (size <= 0) return paths;
      for (ssize_t position = 0; position < size;) {
        const auto* entry = reinterpret_cast<const dirent64*>(buffer + position);
        position += entry->d_reclen;
        std::string name = entry->d_name;
        if (name == "." || name == ".." || name == "lost+found") continue;
        struct stat info{};
        if (entry->d_type == DT_UNKNOWN) ::fstatat(opened.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW);
        paths.push_back(directory + name + (entry->d_type == DT_DIR || S_ISDIR(info.st_mode) ? "/" : ""));
      }
    }
  }

  StoreResult<void> add_to_page(const std::string& path) {
    struct stat info{};
    if (::fstatat(root_, path.c_str(), &info, 0) != 0 && errno != ENOENT) return directory_failure();
    if (!S_ISREG(info.st_mode)) return {};
    ObjectPage& page = operation_.output.page;
    int64_t modified_ms = info.st_mtim.tv_sec * 1'000 + info.st_mtim.tv_nsec / 1'000'000;
    page.objects.push_back({path, static_cast<uint64_t>(info.st_size), modified_ms});
    if (page.objects.size() == kDirectoryPageKeys) page.next_token = path;
    return operation_.heartbeat();
  }

  int root_;
  StoreOperation& operation_;
  const std::string& key_;
};

class DirectoryDriver final : public StoreDriver {
 public:
  explicit DirectoryDriver(std::string root) : root_(std::move(root)) {}

  StoreResult<void> run(StoreOperation& operation) override {
    using enum StoreOperation::Type;
    const std::string& key = operation.key;
    if (key.starts_with('/')) return store_failure(StoreError::Kind::kRefused, "the key is invalid");
    StoreFd root(::open(root_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (root.get() < 0) {
      StoreError error = directory_failure().error();
      return store_failure(error.kind, fmt::format("cannot open the directory {}: {}", root_, error.message));
    }
    DirectoryCall call(root.get(), operation);
    if (operation.type == kPut) return call.put();
    if (operation.type == kRemove) return call.remove();
    return operation.type == kList ? call.list(key.substr(0, key.rfind('/') + 1)) : call.get();
  }

 private:
  const std::string root_;
};

}  // namespace

std::unique_ptr<StoreDriver> make_directory_driver(std::string root) {
  return std::make_unique<DirectoryDriver>(std::move(root));
}

}  // namespace pelton::storage
