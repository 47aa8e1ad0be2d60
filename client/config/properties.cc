#include "pelton/properties.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "reactor/base/java_properties.h"
#include "reactor/base/result.h"
#include "reactor/base/text_encoding.h"

namespace pelton::client {
namespace {

Result<std::string> read_properties_file(const std::string& path) {
  constexpr size_t kMaxFileBytes = size_t{4} << 20;
  int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return last_sys_error();
  std::string text;
  std::array<char, 4096> chunk;
  int error = 0;
  while (error == 0) {
    ssize_t got = ::read(file, chunk.data(), chunk.size());
    if (got == 0) break;
    if (got > 0) text.append(chunk.data(), static_cast<size_t>(got));
    if (got < 0 && errno != EINTR) error = errno;
    if (text.size() > kMaxFileBytes) error = EFBIG;
  }
  ::close(file);
  if (error != 0) return sys_error(error);
  return text;
}

}  // namespace

Expected<Properties> Properties::load(const std::string& path) {
  Result<std::string> bytes = read_properties_file(path);
  if (!bytes)
    return Error(ErrorCode::kSystem, fmt::format("Cannot read {}: {}", path, pelton::to_string(bytes.error())));
  Result<std::string, std::string> text = decode_text_file(*bytes, path);
  if (!text) return Error(ErrorCode::kInvalidProperty, text.error());
  auto parsed = parse_java_properties(*text);
  if (!parsed) {
    return Error(ErrorCode::kInvalidProperty,
                 fmt::format("{} line {}: {}", path, parsed.error().line, parsed.error().reason));
  }
  Properties properties;
  for (JavaProperty& property : *parsed) properties.set(std::move(property.key), std::move(property.value));
  return properties;
}

}  // namespace pelton::client
