#include "storage/format/resume_point.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <utility>

#include "proto/records/crc32c.h"
#include "storage/file/open_file.h"

namespace pelton::storage {
namespace {

constexpr int16_t kResumePointVersion = 0;
constexpr size_t kResumePointHeaderBytes = sizeof(int16_t) + sizeof(uint32_t);
constexpr uint64_t kMaxSampleBytes = 4096;

Result<uint32_t> checksum_of_range(FileSystem& files, const std::string& path, uint64_t begin, uint64_t end) {
  if (begin == end) return 0;
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file) return std::unexpected(file.error());
  std::vector<uint8_t> bytes(end - begin);
  const Result<size_t> got = files.pread(file->fd(), bytes, begin);
  if (!got) return std::unexpected(got.error());
  if (*got < bytes.size()) return sys_error(ENODATA);
  return proto::crc32c(bytes);
}

struct PointWriter {
  template <class Number>
  void number(const Number& value) {
    bytes.resize(bytes.size() + sizeof(int64_t));
    store_be<int64_t>(bytes.data() + bytes.size() - sizeof(int64_t), static_cast<int64_t>(value));
  }
  template <class Element>
  void length(const std::vector<Element>& list) {
    number(list.size());
  }
  static bool has_optional(const std::vector<SegmentChecksum>& list) { return !list.empty(); }
  void string(const std::vector<uint8_t>& value) {
    length(value);
    bytes.insert(bytes.end(), value.begin(), value.end());
  }

  std::vector<uint8_t> bytes = std::vector<uint8_t>(kResumePointHeaderBytes);
};

// After its first error it reads only zeros.
struct PointReader {
  template <class Number>
  void number(Number& value) {
    const Bytes field = take(sizeof(int64_t));
    const int64_t stored = field.empty() ? 0 : load_be<int64_t>(field.data());
    valid = valid && std::in_range<Number>(stored);
    value = valid ? static_cast<Number>(stored) : 0;
  }
  template <class Element>
  void length(std::vector<Element>& list) {
    size_t count = 0;
    number(count);
    valid = valid && count <= rest.size() / sizeof(Element);
    list.resize(valid ? count : 0);
  }
  [[nodiscard]] bool has_optional(const std::vector<SegmentChecksum>& /*list*/) const { return !rest.empty(); }
  void string(std::vector<uint8_t>& value) {
    length(value);
    std::ranges::copy(take(value.size()), value.begin());
  }
  Bytes take(size_t size) {
    valid = valid && size <= rest.size();
    return valid ? std::exchange(rest, rest.subspan(size)).first(size) : Bytes();
  }

  Bytes rest;
  bool valid = true;
};

// Defines the order of the members for both directions.
template <class Codec, class Point>
void visit_members(Codec& codec, Point& point) {
  const auto numbers = [&](auto&... values) { (codec.number(values), ...); };
  numbers(point.offset, point.segment_base, point.position);
  numbers(point.last_header.begin, point.last_header.end, point.last_header.checksum);
  numbers(point.bytes_since_index_entry, point.largest_timestamp.timestamp, point.largest_timestamp.offset);
  numbers(point.last_time_entry.timestamp, point.last_time_entry.offset);
  for (auto& index : point.indexes) {
    numbers(index.stored.begin, index.stored.end, index.stored.checksum);
    codec.string(index.unwritten);
  }
  codec.length(point.epochs);
  for (auto& entry : point.epochs) numbers(entry.epoch, entry.start_offset);
  codec.string(point.producer_snapshot);
  if (!codec.has_optional(point.aborts_checksums)) return;
  codec.length(point.aborts_checksums);
  for (auto& entry : point.aborts_checksums) numbers(entry.segment_base, entry.bytes, entry.checksum);
}

}  // namespace

Result<FileSample> FileSample::take(FileSystem& files, const std::string& path, uint64_t size) {
  const uint64_t first = size - std::min(size, kMaxSampleBytes);
  const Result<uint32_t> crc = checksum_of_range(files, path, first, size);
  if (!crc) return std::unexpected(crc.error());
  return FileSample{first, size, *crc};
}

bool FileSample::matches(FileSystem& files, const std::string& path) const {
  if (begin > end || end - begin > kMaxSampleBytes) return false;
  const Result<uint32_t> found = checksum_of_range(files, path, begin, end);
  return found && *found == checksum;
}

std::optional<uint32_t> ResumePoint::aborts_checksum(int64_t base, uint64_t bytes) const {
  const auto found = std::ranges::lower_bound(aborts_checksums, base, {}, &SegmentChecksum::segment_base);
  const bool matches = found != aborts_checksums.end() && found->segment_base == base && found->bytes == bytes;
  return matches ? std::optional(found->checksum) : std::nullopt;
}

std::vector<uint8_t> encode_resume_point(const ResumePoint& point) {
  PointWriter writer;
  visit_members(writer, point);
  std::vector<uint8_t> bytes = std::move(writer.bytes);
  store_be<int16_t>(bytes.data(), kResumePointVersion);
  store_be<uint32_t>(bytes.data() + sizeof(int16_t), proto::crc32c(Bytes(bytes).subspan(kResumePointHeaderBytes)));
  return bytes;
}

std::optional<ResumePoint> decode_resume_point(Bytes bytes) {
  if (bytes.size() < kResumePointHeaderBytes || load_be<int16_t>(bytes.data()) != kResumePointVersion) {
    return std::nullopt;
  }
  PointReader reader{bytes.subspan(kResumePointHeaderBytes)};
  if (load_be<uint32_t>(bytes.data() + sizeof(int16_t)) != proto::crc32c(reader.rest)) return std::nullopt;
  ResumePoint point;
  visit_members(reader, point);
  if (!reader.valid || !reader.rest.empty() || point.offset < point.segment_base) return std::nullopt;
  return point;
}

}  // namespace pelton::storage
