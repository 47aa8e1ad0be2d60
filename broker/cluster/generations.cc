#include "broker/cluster/generations.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "reactor/base/bytes.h"
#include "reactor/base/log.h"
#include "storage/format/checkpoint.h"

namespace pelton::broker {
namespace {

constexpr const char* kGenerationFile = "pelton-generation";
// An incarnation id with this prefix continues with its generation. Any other one reveals nothing.
constexpr std::array<uint8_t, 4> kGenerationPrefix{'P', 'G', 'e', 'n'};

std::optional<int32_t> generation_of(const BrokerRegistration* registration) {
  if (registration == nullptr) return std::nullopt;
  const uint8_t* bytes = registration->incarnation.bytes.data();
  if (!std::equal(kGenerationPrefix.begin(), kGenerationPrefix.end(), bytes)) return std::nullopt;
  return load_be<int32_t>(bytes + kGenerationPrefix.size());
}

std::optional<int32_t> stored_generation(FileSystem& files, const storage::LogDir& directory) {
  const auto text = read_file(files, directory.path() + "/" + kGenerationFile, storage::kMaxSmallFileBytes);
  return text ? storage::parse_number<int32_t>(std::string_view(*text).substr(0, text->find('\n'))) : std::nullopt;
}

}  // namespace

Result<Uuid, std::string> begin_generation(Io& io, const storage::LogDirs& directories,
                                           const BrokerRegistration* previous) {
  const std::optional<int32_t> registered = generation_of(previous);
  int32_t highest = registered.value_or(0);
  for (storage::LogDir* directory : directories.online()) {
    const std::optional<int32_t> stored = stored_generation(io.files(), *directory);
    highest = std::max(highest, stored.value_or(0));
    if (!stored || !registered || *stored >= *registered) continue;
    if (std::ranges::count(previous->log_dirs, directory->directory_id()) == 0) continue;
    log_error(
        "{} is an older copy of the directory that this broker last used, so it gets a new directory id. Its replicas "
        "cannot lead until they have rejoined the ISR",
        directory->path());
    if (const Status renewed = directory->renew_id(); !renewed) {
      return std::unexpected(storage::sentence(directory->path(), renewed.error()));
    }
  }
  Uuid incarnation = random_uuid(io);
  if (highest == INT32_MAX) return incarnation;
  for (const storage::LogDir* directory : directories.online()) {
    const std::string path = directory->path() + "/" + kGenerationFile;
    // Without a generation in the registration, the next startup cannot take this directory for an old one.
    if (!write_file_atomically(io.files(), path, fmt::format("{}\n", highest + 1))) return incarnation;
  }
  store_be<int32_t>(std::ranges::copy(kGenerationPrefix, incarnation.bytes.data()).out, highest + 1);
  return incarnation;
}

}  // namespace pelton::broker
