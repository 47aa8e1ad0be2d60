#include "tools/cli/base/text_file.h"

#include <array>
#include <cerrno>
#include <fstream>

#include "reactor/base/text_encoding.h"
#include "tools/cli/base/terminal.h"

namespace pelton::cli {

client::Expected<std::string> read_text_file(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string bytes;
  for (std::array<char, 4096> block{}; file && bytes.size() <= kMaxTextFileBytes;) {
    file.read(block.data(), block.size());
    bytes.append(block.data(), static_cast<size_t>(file.gcount()));
  }
  const int code = errno;
  if (bytes.size() > kMaxTextFileBytes) return client::Error(kBadFile, path + " exceeds 8 MiB; split the file");
  if (!file.eof()) return stream_error("read " + path, code);
  const auto text = decode_text_file(bytes, path);
  if (!text) return client::Error(kBadFile, text.error());
  return *text;
}

}  // namespace pelton::cli
