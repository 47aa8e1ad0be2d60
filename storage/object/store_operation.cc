#include "storage/object/store_operation.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <thread>

#include "proto/records/crc32c.h"
#include "reactor/base/printable.h"
#include "reactor/linux/posix_files.h"

namespace pelton::storage {
namespace {

Status read_upload(StoreOperation& upload, uint64_t position, MutableBytes into) {
  const FileRange range{upload.file.get(), upload.range.position + position, into.size()};
  if (PosixFiles files; upload.reads) upload.reads->load(files, range, upload.range.length - position - into.size());
  return pread_all(range.file, into, range.position);
}

// A driver that reads bytes a second time has the server compare them with a digest of the first reading.
bool matches_crc(StoreOperation& upload, uint64_t position, Bytes bytes) {
  if (position == 0) upload.summed_bytes = upload.summed_crc = 0;
  if (position != upload.summed_bytes) return position < upload.summed_bytes;
  upload.summed_bytes += bytes.size();
  upload.summed_crc = proto::crc32c_extend(upload.summed_crc, bytes);
  return upload.summed_bytes < upload.range.length || upload.summed_crc == upload.source_crc;
}

}  // namespace

StoreResult<void> StoreOperation::read_source(uint64_t position, MutableBytes into) {
  if (!uses_file) {
    std::copy_n(source.data() + position, into.size(), into.data());
  } else if (Status read = read_upload(*this, position, into); !read) {
    return store_failure(StoreError::Kind::kLocalFile, "cannot read the local file: " + to_string(read.error()));
  }
  if (source_crc && !matches_crc(*this, position, into)) {
    return store_failure(StoreError::Kind::kDamaged, "the local file has changed since it was verified");
  }
  return heartbeat();
}

StoreResult<void> StoreOperation::write_target(uint64_t position, Bytes data) {
  if (auto wanted = heartbeat(); !wanted) return wanted;
  if (!uses_file) {
    output.bytes.resize(position);
    output.bytes.insert(output.bytes.end(), data.begin(), data.end());
  } else if (Status written = pwrite_all(file.get(), data, position); !written) {
    return store_failure(StoreError::Kind::kLocalFile, "cannot write the local file: " + to_string(written.error()));
  }
  return {};
}

StoreResult<void> StoreOperation::heartbeat() {
  last_heartbeat = StoreClock::now();
  if (finished.stop_requested() || last_heartbeat.load() > deadline)
    return store_failure(StoreError::Kind::kUnavailable, "the operation was abandoned");
  return {};
}

void StoreOperation::finish(StoreResult<StoreOutput> result) {
  if (!finished.request_stop()) return;
  if (!result) {
    constexpr std::array kVerbs = {"write", "read", "read", "delete", "list"};
    std::string& message = result.error().message;
    message = printable(fmt::format("cannot {} '{}': {}", kVerbs[std::to_underlying(type)], key.substr(0, 512),
                                    message.substr(0, 1024)));
  }
  done(std::move(result));
}

std::unexpected<StoreError> store_failure(StoreError::Kind kind, std::string message) {
  return std::unexpected(StoreError{kind, std::move(message)});
}

bool has_key_part(std::string_view key, std::string_view part) {
  return fmt::format("/{}/", key).contains(fmt::format("/{}/", part));
}

Status pread_all(int fd, MutableBytes into, uint64_t position) {
  for (size_t done = 0; done < into.size();) {
    ssize_t count = ::pread(fd, into.data() + done, into.size() - done, static_cast<off_t>(position + done));
    if (count <= 0) return sys_error(count == 0 ? ENODATA : errno);
    done += static_cast<size_t>(count);
  }
  return {};
}

Status pwrite_all(int fd, Bytes data, uint64_t position) {
  for (size_t done = 0; done < data.size();) {
    ssize_t count = ::pwrite(fd, data.data() + done, data.size() - done, static_cast<off_t>(position + done));
    if (count <= 0) return sys_error(count == 0 ? EIO : errno);
    done += static_cast<size_t>(count);
  }
  return {};
}

}  // namespace pelton::storage
