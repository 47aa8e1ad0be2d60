#include "reactor/tls/store_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "reactor/base/result.h"

namespace pelton {
namespace {

// The largest bundles of certificates have a quarter of a MiB.
constexpr off_t kMaxStoreBytes = 8 << 20;

class OpenFile {
 public:
  explicit OpenFile(const std::string& path) : fd_(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)) {}
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  ~OpenFile() {
    if (fd_ >= 0) close(fd_);
  }
  [[nodiscard]] int fd() const { return fd_; }

 private:
  int fd_;
};

std::string why_unreadable(int code) {
  if (code == ENOENT) return std::string(kMissingFileError);
  if (code == EACCES) return fmt::format("user {} has no permission to read the file", geteuid());
  return fmt::format("the file cannot be read: {}", to_string(SysError{code}));
}

}  // namespace

StoreFile read_store_file(const std::string& path) {
  if (path.empty()) return {};
  OpenFile file(path);
  struct stat facts{};
  if (file.fd() < 0 || fstat(file.fd(), &facts) != 0) return {{}, why_unreadable(errno)};
  if (!S_ISREG(facts.st_mode)) return {{}, "not a regular file"};
  if (facts.st_size > kMaxStoreBytes) return {{}, "the file is too large; the limit is 8 MiB"};
  std::string bytes(static_cast<size_t>(facts.st_size), '\0');
  size_t have = 0;
  while (have < bytes.size()) {
    ssize_t got = read(file.fd(), bytes.data() + have, bytes.size() - have);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return {{}, why_unreadable(errno)};
    if (got == 0) break;
    have += static_cast<size_t>(got);
  }
  bytes.resize(have);
  if (bytes.empty()) return {{}, std::string(kEmptyFileError)};
  return {std::move(bytes), {}};
}

}  // namespace pelton
