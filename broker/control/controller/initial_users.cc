#include "broker/control/controller/initial_users.h"

#include <fmt/format.h>

#include <cerrno>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "broker/control/controller/scram_records.h"
#include "broker/core/config/initial_scram_users.h"
#include "broker/core/metadata/scram_users.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "reactor/base/text_encoding.h"
#include "reactor/base/trim.h"
#include "storage/file/lookup_files.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxInitialUsersFileBytes = size_t{16} << 20;

std::string initial_users_path(const BrokerShard& here) {
  return here.log_dirs.metadata().path() + "/" + storage::kInitialUsersFile;
}

void add_initial_user(InitialScramUser& user, MetadataRecords& records) {
  namespace scram = proto::sasl;
  if (user.salt.empty()) user.salt = scram::java_style_salt(scram::random_bytes(32));
  if (user.salted_password.empty())
    user.salted_password = scram::salt_password(user.hash, user.password, user.salt, user.iterations);
  add_scram_record(user.hash, user.name,
                   scram::make_credential(user.hash, user.salted_password, user.salt, user.iterations), records);
}

}  // namespace

void InitialUsers::plan(BrokerShard& here, const CatalogReplay& state, bool is_new_log, MetadataRecords& records) {
  const auto value = here.config.layers.from_files.find(kInitialScramUsersKey);
  if (value == here.config.layers.from_files.end()) return;
  if (!supports_scram(state)) {
    return log_error("{} is ignored: upgrade metadata.version to at least 3.5-IV2 and restart", kInitialScramUsersKey);
  }
  const std::string path = initial_users_path(here);
  const Result<std::string> stored =
      is_new_log ? std::string() : read_file(here.shard.io().files(), path, kMaxInitialUsersFileBytes);
  const Result<std::string, std::string> text = stored || stored.error().code == ENOENT
                                                    ? decode_text_file(stored.value_or(""), path)
                                                    : std::unexpected(to_string(stored.error()));
  if (!text) {
    return log_error("{} is ignored, because {} cannot be read: {}. Correct or delete that file and restart",
                     kInitialScramUsersKey, path, text.error());
  }
  std::set<std::string_view> known;
  for (const auto line : std::views::split(*text, '\n')) known.insert(trim(std::string_view(line)));
  std::string added;
  for (InitialScramUser& user : parse_initial_scram_users(value->second).value_or(std::vector<InitialScramUser>())) {
    const std::string_view mechanism = proto::sasl::mechanism_name(user.hash);
    const std::string name = printable(user.name);
    const std::string line = fmt::format("{} {}\n", mechanism, name);
    const bool is_known = known.contains(trim(line));
    if (!is_known) added += line;
    if (state.scram_users().find(user.hash, user.name) != nullptr) continue;
    if (is_known) {
      log_warn(
          "{} does not create the {} credential of user {} again, which has been deleted. Remove it from the key. "
          "To get it back instead, delete "
          "its line from {} and restart. Deleting the file brings back all users of the key",
          kInitialScramUsersKey, mechanism, name, path);
    } else {
      add_initial_user(user, records);
      log_info("Creating the {} credential of user {} from {}", mechanism, name, kInitialScramUsersKey);
    }
  }
  if (!added.empty()) unsaved_ = *text + (text->empty() || text->ends_with('\n') ? "" : "\n") + added;
}

void InitialUsers::remember(BrokerShard& here) {
  if (unsaved_.empty()) return;
  const std::string path = initial_users_path(here);
  here.storage.files->work().run(
      path, nullptr,
      [path, text = std::exchange(unsaved_, {})](FileSystem& files) {
        return write_file_atomically(files, path, text);
      },
      [path](Status written) {
        if (written) return;
        log_error("Cannot write {}: {}. Restart before you delete a user of {}, or it comes back", path,
                  to_string(written.error()), kInitialScramUsersKey);
      });
}

}  // namespace pelton::broker
