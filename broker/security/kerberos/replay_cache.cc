#include "broker/security/kerberos/replay_cache.h"

#include <fmt/format.h>
#include <sys/mman.h>

#include <cerrno>
#include <cstdlib>
#include <mutex>

namespace pelton::broker::kerberos {

Result<std::string> replay_cache_name() {
  if (std::getenv("KRB5RCACHEDIR") != nullptr || std::getenv("KRB5RCACHENAME") != nullptr) return "";
  static std::mutex mutex;
  static int file = -1;  // It stays open until the process ends.
  std::lock_guard lock(mutex);
  if (file < 0) file = ::memfd_create("kerberos-replay-cache", MFD_CLOEXEC);
  if (file >= 0) return fmt::format("file2:/proc/self/fd/{}", file);
  // A system call filter can forbid memfd_create. The library then uses /var/tmp.
  if (errno == EPERM || errno == ENOSYS) return "";
  return last_sys_error();
}

}  // namespace pelton::broker::kerberos
