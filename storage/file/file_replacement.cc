#include "storage/file/file_replacement.h"

#include <sys/uio.h>

#include <tuple>

#include "storage/file/open_file.h"

namespace pelton::storage {

Status replace_file_synced(FileSystem& files, const std::string& path, std::string_view text) {
  const std::string temporary = path + ".tmp";
  std::ignore = files.unlink(temporary);
  const Result<OpenFile> file = OpenFile::open(files, temporary, OpenMode::kCreateNew);
  if (!file) return std::unexpected(file.error());
  const iovec piece{const_cast<char*>(text.data()), text.size()};
  Status done = files.pwritev(file->fd(), &piece, 1, 0);
  if (done) done = files.sync(file->fd());
  if (done) done = files.rename(temporary, path);
  if (!done) std::ignore = files.unlink(temporary);
  return done;
}

}  // namespace pelton::storage
