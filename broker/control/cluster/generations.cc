#include "broker/control/cluster/generations.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <optional>
#include <string_view>

#include "reactor/base/bytes.h"
#include "reactor/base/log.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

// An incarnation id with this prefix continues with its generation and its start in Unix seconds. Any other one reveals
// nothing.
constexpr std::array<uint8_t, 4> kGenerationPrefix{'P', 'G', 'e', 'n'};
constexpr size_t kStartTimePosition = 8;

std::optional<int32_t> generation_of(const BrokerRegistration* registration) {
  if (registration == nullptr) return std::nullopt;
  const uint8_t* bytes = registration->incarnation.bytes.data();
  if (!std::equal(kGenerationPrefix.begin(), kGenerationPrefix.end(), bytes)) return std::nullopt;
  return load_be<int32_t>(bytes + kGenerationPrefix.size());
}

// An unreadable file must not count as a missing one, because an old copy would then get the current generation.
Result<std::optional<int32_t>, std::string> stored_generation(FileSystem& files, const storage::LogDir& directory) {
  const std::string path = directory.path() + "/" + storage::kGenerationFile;
  const auto text = read_file(files, path, storage::kMaxSmallFileBytes);
  if (!text && text.error().code != ENOENT) return std::unexpected(storage::sentence(path, text.error()));
  return text ? storage::parse_number<int32_t>(std::string_view(*text).substr(0, text->find('\n'))) : std::nullopt;
}

// An operator who adopted a copy before the run that it has missed could not know what the copy lacks.
Status cancel_adoptions(FileSystem& files, const storage::LogDir& directory, const BrokerRegistration& missed) {
  const int64_t start_seconds = load_be<uint32_t>(missed.incarnation.bytes.data() + kStartTimePosition);
  const auto entries = files.list(directory.path());
  if (!entries) return std::unexpected(entries.error());
  for (const DirectoryEntry& entry : *entries) {
    const std::string marker = fmt::format("{}/{}/{}", directory.path(), entry.name, storage::kAdoptMarker);
    const Result<int64_t> created_ms = files.modified_ms(marker);
    if (!created_ms || *created_ms / 1000 > start_seconds) continue;
    if (const Status removed = files.unlink(marker); !removed) return removed;
    log_warn("Cancelled the adoption of {}/{}, because this broker has run without that copy since", directory.path(),
             entry.name);
  }
  return {};
}

}  // namespace

Result<Uuid, std::string> begin_generation(Io& io, const storage::LogDirs& directories,
                                           const BrokerRegistration* previous) {
  const std::optional<int32_t> registered = generation_of(previous);
  int32_t highest = registered.value_or(0);
  for (storage::LogDir* directory : directories.online()) {
    const auto read = stored_generation(io.files(), *directory);
    if (!read) return std::unexpected(read.error());
    const std::optional<int32_t> stored = *read;
    highest = std::max(highest, stored.value_or(0));
    if (!registered || stored >= registered) continue;
    if (const Status cancelled = cancel_adoptions(io.files(), *directory, *previous); !cancelled) {
      return std::unexpected(storage::sentence(directory->path(), cancelled.error()));
    }
    if (!stored || std::ranges::count(previous->log_dirs, directory->directory_id()) == 0) continue;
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
    const std::string path = directory->path() + "/" + storage::kGenerationFile;
    // Without a generation in the registration, the next startup cannot take this directory for an old one.
    if (!write_file_atomically(io.files(), path, fmt::format("{}\n", highest + 1))) return incarnation;
  }
  store_be<int32_t>(std::ranges::copy(kGenerationPrefix, incarnation.bytes.data()).out, highest + 1);
  store_be<uint32_t>(incarnation.bytes.data() + kStartTimePosition, static_cast<uint32_t>(io.wall_ms() / 1000));
  return incarnation;
}

}  // namespace pelton::broker
