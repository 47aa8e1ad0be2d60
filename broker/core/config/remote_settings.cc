#include "broker/core/config/remote_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "broker/core/config/keys.h"
#include "broker/core/config/providers.h"
#include "broker/core/config/topic_keys.h"
#include "reactor/tls/store_file.h"
#include "storage/object/store_settings.h"

namespace pelton::broker {
namespace {

// Another plug-in would have stored its segments or their metadata in a form that Pelton cannot read.
void check_remote_plugins(const Settings& settings, ConfigFindings& findings) {
  for (std::string_view key : {"remote.log.storage.manager.class.name", "remote.log.storage.manager.impl.prefix",
                               "remote.log.metadata.manager.class.name", "remote.log.metadata.manager.impl.prefix"}) {
    const Setting* setting = find_setting(settings, key);
    std::string_view supported =
        find_broker_key(key)->default_value.value_or("io.aiven.kafka.tieredstorage.RemoteStorageManager");
    if (setting == nullptr || trimmed(setting->value) == supported) continue;
    findings.errors.push_back(fmt::format("{}: {}={}: the built-in tiered storage is compatible only with {}",
                                          setting->place, key, setting->value, supported));
  }
}

constexpr std::string_view kStoreAccessKey = "rsm.config.storage.aws.access.key.id";

std::string setting_text(const Settings& settings, std::string_view key) {
  const Setting* setting = find_setting(settings, key);
  return setting == nullptr ? "" : std::string(trimmed(setting->value));
}

std::string store_address(const Settings& settings) {
  return setting_text(settings, "rsm.config.storage.s3.endpoint.url") + "/" +
         setting_text(settings, "rsm.config.storage.s3.bucket.name");
}

// Reads the properties file and the files of its providers again. It runs on a thread of the store.
Result<storage::S3Credentials, std::string> reload_static_keys(ConfigSources sources, const std::string& address) {
  if (!sources.file_name.empty()) {
    StoreFile file = read_store_file(sources.file_name);
    if (!file.error.empty()) return std::unexpected(fmt::format("{}: {}", sources.file_name, file.error));
    sources.file_text = std::move(file.bytes);
  }
  ConfigFindings findings;
  Settings settings = merge_settings(sources, findings).settings;
  std::erase_if(settings, [](const auto& entry) {
    return !entry.first.starts_with("rsm.config.storage.") && !entry.first.starts_with("config.providers");
  });
  const bool resolved = resolve_providers(settings, sources.environment, findings);
  storage::S3Credentials keys{setting_text(settings, kStoreAccessKey),
                              setting_text(settings, "rsm.config.storage.aws.secret.access.key"),
                              setting_text(settings, "rsm.config.storage.aws.session.token")};
  if (!resolved || !keys.complete()) return std::unexpected("the configuration no longer has them; run --check-config");
  if (store_address(settings) != address) return std::unexpected("they belong to another store, which needs a restart");
  return keys;
}

// `unit` is "ms" or "bytes". A negative limit is no limit.
Result<void, std::string> check_tier_limits(std::string_view unit, int64_t total, int64_t local, int64_t lag,
                                            bool copy_disabled) {
  if (total >= 0 && (local < 0 || local > total))
    return std::unexpected(fmt::format("local.retention.{0}={1} exceeds retention.{0}={2}", unit, local, total));
  if (local >= 0 && lag > local)
    return std::unexpected(fmt::format("remote.copy.lag.{0}={1} exceeds local.retention.{0}={2}", unit, lag, local));
  if (copy_disabled && local != total) {
    return std::unexpected(
        fmt::format("with remote.log.copy.disable=true, local.retention.{0} must be -2 or equal retention.{0}", unit));
  }
  return {};
}

}  // namespace

void configure_remote(const Settings& settings, const ConfigSources& sources, BrokerConfig& config,
                      ConfigFindings& findings) {
  RemoteConfig& remote = config.remote;
  if (!remote.enabled) return;
  config.log_defaults.remote_system = true;
  if (!config.cluster.enabled) remote.metadata_replication_factor = 1;
  remote.metadata_min_isr = std::min(remote.metadata_min_isr, remote.metadata_replication_factor);
  check_remote_plugins(settings, findings);
  storage::SettingTexts variables;
  for (const std::string& variable : sources.environment)
    variables.emplace(variable.substr(0, variable.find('=')), variable.substr(variable.find('=') + 1));
  auto store = storage::parse_store_settings(config.layers.from_files, variables);
  if (store) {
    if (!setting_text(settings, kStoreAccessKey).empty()) {
      store->credentials.reload = [sources, address = store_address(settings)] {
        return reload_static_keys(sources, address);
      };
    }
    remote.key_prefix = store->key_prefix;
    remote.store = std::make_shared<storage::StoreSettings>(std::move(*store));
    return;
  }
  const std::string& error = store.error();
  if (const Setting* wrong = find_setting(settings, error.substr(0, error.find(' '))))
    return findings.errors.push_back(fmt::format("{}: {}", wrong->place, error));
  const Setting& enabled = *find_setting(settings, kRemoteSystemKey);
  findings.errors.push_back(fmt::format("{}: {}={}: {}", enabled.place, enabled.key, enabled.value, error));
}

Result<void, std::string> check_topic_tiering(const storage::LogConfig& defaults, const ConfigTexts& before,
                                              const ConfigTexts& after) {
  const storage::LogConfig topic = topic_log_config(defaults, after);
  if (!topic.remote_topic) {
    if (topic.remote_delete_on_disable || !topic_log_config(defaults, before).remote_storage) return {};
    return std::unexpected(
        "disabling remote.storage.enable deletes the remote records; set remote.log.delete.on.disable=true to confirm "
        "that, or set remote.log.copy.disable=true instead to keep them readable");
  }
  if (!defaults.remote_system)
    return std::unexpected(fmt::format("remote.storage.enable=true needs a broker with {}=true", kRemoteSystemKey));
  if (after.contains("cleanup.policy") ? topic.compact_policy : defaults.compact_policy)
    return std::unexpected("remote.storage.enable=true cannot be combined with cleanup.policy=compact");
  auto sizes = check_tier_limits("bytes", topic.retention_bytes, topic.local_retention_bytes,
                                 topic.remote_copy_lag_bytes, topic.remote_copy_disabled);
  if (!sizes) return sizes;
  return check_tier_limits("ms", topic.retention_ms, topic.local_retention_ms, topic.remote_copy_lag_ms,
                           topic.remote_copy_disabled);
}

}  // namespace pelton::broker
