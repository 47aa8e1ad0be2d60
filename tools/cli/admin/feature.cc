// The feature commands: list, upgrade and downgrade.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "tools/cli/admin/admin_commands.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/results.h"
#include "tools/cli/connection/clients.h"

namespace pelton::cli {
namespace {

using client::FeatureUpdate;

constexpr const char* kMetadataVersion = "metadata.version";
// Apache Kafka's names for the levels of metadata.version. A later level is shown and accepted as a number.
constexpr int kFirstNamedLevel = 7;
constexpr auto kMetadataVersionNames = std::to_array<std::string_view>({
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0",
    "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2",
    "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2",
});

ResultTable::Cell level_cell(const std::string& feature, int16_t level) {
  ResultTable::Cell cell(level);
  int index = level - kFirstNamedLevel;
  if (feature == kMetadataVersion && index >= 0 && std::cmp_less(index, kMetadataVersionNames.size())) {
    cell.text = kMetadataVersionNames[static_cast<size_t>(index)];
  }
  return cell;
}

std::map<std::string, int16_t> read_feature_levels(Arguments& arguments) {
  std::map<std::string, int16_t> levels;
  for (const auto& [name, text] : arguments.pairs("--feature")) {
    int64_t level = parse_integer(text).value_or(-1);
    // A release such as 4.4 means its highest level.
    for (size_t i = 0; name == kMetadataVersion && i < kMetadataVersionNames.size(); ++i) {
      const std::string_view known = kMetadataVersionNames[i];
      if (known == text || known.starts_with(text + "-")) level = kFirstNamedLevel + static_cast<int64_t>(i);
    }
    if (level < 0 || level > INT16_MAX) arguments.fail(fmt::format("'{}' is not a level of {}", text, name));
    levels[name] = static_cast<int16_t>(level);
  }
  if (levels.empty()) arguments.fail("a NAME=LEVEL is required");
  return levels;
}

Error run_feature_list(Arguments& arguments) {
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto features = admin->list_features();
  if (!features) return features.error();
  ResultTable rows{"feature", "level", "min_supported", "max_supported"};
  for (const auto& [name, levels] : *features) {
    rows.add({name, level_cell(name, levels.level), level_cell(name, levels.min_supported),
              level_cell(name, levels.max_supported)});
  }
  return rows.print(arguments);
}

Error change_features(Arguments& arguments, FeatureUpdate kind) {
  std::map<std::string, int16_t> levels = read_feature_levels(arguments);
  arguments.exclusive({"--yes", "--dry-run"});
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto features = admin->list_features();
  if (!features) return features.error();
  const bool upgrade = kind == FeatureUpdate::kUpgrade;
  ResultTable plan{"feature", "old_level", "new_level"};
  for (const auto& [name, level] : levels) {
    if (!features->contains(name)) {
      return {ErrorCode::kInvalidArgument,
              fmt::format("there is no feature '{}'; see 'pelton-cli feature list'", name)};
    }
    int16_t old = features->at(name).level;
    if (upgrade ? level < old : level > old) {
      return {ErrorCode::kInvalidArgument, fmt::format("{} is at level {}; use 'pelton-cli feature {}'", name,
                                                       level_cell(name, old).text, upgrade ? "downgrade" : "upgrade")};
    }
    plan.add({name, level_cell(name, old), level_cell(name, level)});
  }
  if (Error error = admin->update_features(levels, kind, true)) return explain_denial(error, "Alter on the cluster");
  if (arguments.has("--dry-run")) return plan.print(arguments, "The change is valid. Nothing was changed.");
  const bool risky = !upgrade || levels.contains(kMetadataVersion) || levels.contains("kraft.version");
  const char* risk =
      upgrade ? "This upgrade may be impossible to undo." : "This downgrade can stop clients that use the features.";
  if (Error error = risky ? confirm(arguments, risk, plan.text()) : Error()) return error;
  if (Error error = admin->update_features(levels, kind)) return error;
  constexpr std::string_view kDone = "Set the feature levels.";
  return risky ? plan.print_done(arguments, kDone) : plan.print(arguments, kDone);
}

constexpr Option kFeatureOption = {"--feature", "NAME=LEVEL", "A feature and its new level.", true};
constexpr Option kValidateOption = {"--dry-run", "", "Only check that the controller accepts the change."};

}  // namespace

Command feature_list_command() {
  return {
      .name = "feature list",
      .summary = "List the features with their levels.",
      .options = {kJsonLinesOption},
      .run = run_feature_list,
  };
}

Command feature_upgrade_command() {
  return {
      .name = "feature upgrade",
      .summary = "Raise the levels of features.",
      .positional = "--feature",
      .options = {kFeatureOption, kValidateOption, kYesOption, kJsonLinesOption},
      .notes =
          "Only metadata.version and kraft.version need a confirmation.\n\n"
          "Example:\n  pelton-cli feature upgrade share.version=1 metadata.version=4.2-IV1",
      .run = [](Arguments& arguments) { return change_features(arguments, FeatureUpdate::kUpgrade); },
  };
}

Command feature_downgrade_command() {
  return {
      .name = "feature downgrade",
      .summary = "Lower the levels of features. Level 0 disables a feature.",
      .positional = "--feature",
      .options = {kFeatureOption,
                  {"--unsafe", "", "Allow a downgrade that loses metadata."},
                  kValidateOption,
                  kYesOption,
                  kJsonLinesOption},
      .run =
          [](Arguments& arguments) {
            bool unsafe = arguments.has("--unsafe");
            return change_features(arguments, unsafe ? FeatureUpdate::kUnsafeDowngrade : FeatureUpdate::kDowngrade);
          },
  };
}

}  // namespace pelton::cli
