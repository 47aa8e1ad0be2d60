#include "reactor/linux/disk_id.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <functional>

namespace pelton {

// Unlike fstat(2), this does not ask the server of a FUSE or network file system.
uint64_t disk_id_of_file(int file) {
  struct statx info{};
  if (::statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &info) != 0) return 0;
  return makedev(info.stx_dev_major, info.stx_dev_minor);
}

uint64_t disk_id_of_path(std::string_view path) {
  const std::string_view parent = path.substr(0, path.rfind('/'));
  return std::hash<std::string_view>{}(parent.substr(0, parent.rfind('/')));
}

}  // namespace pelton
