// Reads a text file that a user has written or saved.
#pragma once

#include <cstddef>
#include <string>

#include "pelton/error.h"

namespace pelton::cli {

// This code gives the exit code 2.
inline constexpr client::ErrorCode kBadFile = client::ErrorCode::kInvalidProperty;
inline constexpr size_t kMaxTextFileBytes = size_t{8} << 20;

// Returns the content as UTF-8, for all encodings of decode_text_file(). The file may be a pipe.
client::Expected<std::string> read_text_file(const std::string& path);

}  // namespace pelton::cli
