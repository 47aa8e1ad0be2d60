// Reads the file of a keystore or a truststore. It waits for the disk, so it must not run on an event loop.
#pragma once

#include <string>
#include <string_view>

namespace pelton {

inline constexpr std::string_view kMissingFileError = "the file does not exist";
inline constexpr std::string_view kEmptyFileError = "the file is empty";

struct StoreFile {
  std::string bytes;
  std::string error;  // Says why the file cannot be read, as the end of a sentence.
};

// An empty path yields neither bytes nor an error.
StoreFile read_store_file(const std::string& path);

}  // namespace pelton
