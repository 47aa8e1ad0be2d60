#include "storage/object/store_settings.h"

#include <fmt/format.h>
#include <strings.h>

#include <charconv>
#include <initializer_list>
#include <utility>

#include "reactor/base/java_values.h"
#include "reactor/base/trim.h"
#include "storage/object/s3_signer.h"
#include "storage/object/store_operation.h"

namespace pelton::storage {
namespace {

std::string first_text(std::initializer_list<std::string> texts) {
  for (const std::string& text : texts)
    if (!text.empty()) return text;
  return {};
}

std::string text_in(const SettingTexts& texts, std::string_view name) {
  auto found = texts.find(name);
  return found == texts.end() ? "" : std::string(trim(found->second));
}

std::string without_last_slash(std::string url) {
  if (url.ends_with('/')) url.pop_back();
  return url;
}

// A host without a port is valid too.
bool has_valid_port(std::string_view host) {
  if (!host.contains(':') || host.ends_with(']')) return true;
  host.remove_prefix(host.rfind(':') + 1);
  uint16_t port = 0;
  return std::from_chars(host.begin(), host.end(), port).ptr == host.end() && port != 0;
}

// Keys are named without kStoreKeyPrefix here. The first error is kept.
class StoreSettingsParser {
 public:
  StoreSettingsParser(const SettingTexts& properties, const SettingTexts& environment)
      : properties_(properties), environment_(environment) {}

  Result<StoreSettings, std::string> parse() {
    refuse_unsupported();
    read_location();
    if (settings_.root.empty()) {
      read_endpoint();
      read_credentials();
    }
    std::string timeout = text_in(properties_, "pelton.remote.stall.timeout.ms");
    if (auto ms = parse_java_long(timeout))
      settings_.stall_timeout_ms = static_cast<decltype(settings_.stall_timeout_ms)>(*ms);
    if (!error_.empty()) return std::unexpected(error_);
    return std::move(settings_);
  }

 private:
  [[nodiscard]] std::string text(std::string_view key) const {
    return text_in(properties_, fmt::format("{}{}", kStoreKeyPrefix, key));
  }
  [[nodiscard]] bool is(std::string_view key, const char* value) const {
    return ::strcasecmp(text(key).c_str(), value) == 0;
  }
  [[nodiscard]] std::string variable(std::string_view name) const { return text_in(environment_, name); }
  [[nodiscard]] std::string aws_url(std::string_view service) const {
    return fmt::format("https://{}.{}.amazonaws.com{}", service, settings_.region,
                       settings_.region.starts_with("cn-") ? ".cn" : "");
  }

  void require(bool holds, std::string_view key, std::string_view why) {
    if (!holds && error_.empty()) error_ = fmt::format("{}{} {}", kStoreKeyPrefix, key, why);
  }

  void refuse_unsupported() {
    constexpr std::string_view kWhy = "is not supported: Pelton reads and writes only unchanged segments";
    for (const char* key : {"compression.enabled", "encryption.enabled"}) require(!is(key, "true"), key, kWhy);
    require(text("segment.format").empty() || is("segment.format", "kafka"), "segment.format", kWhy);
    require(text("storage.aws.credentials.file").empty(), "storage.aws.credentials.file",
            "is not supported; use a configuration provider to read the keys from a file");
    for (const auto& [name, value] : properties_) {
      if (!name.starts_with("rsm.config.storage.") || !(name.contains(".sse") || name.contains("encryption"))) continue;
      require(value.empty(), name.substr(kStoreKeyPrefix.size()),
              "is not supported; set the default encryption of the bucket instead");
    }
  }

  void read_location() {
    std::string backend = text("storage.backend.class");
    bool is_directory = backend == "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage";
    bool is_s3 = backend == "io.aiven.kafka.tieredstorage.storage.s3.S3Storage";
    require(backend.empty() || is_directory || is_s3, "storage.backend.class",
            "must be unset, or the full name of the plug-in's S3Storage or FileSystemStorage");
    if (!is_s3) settings_.root = text("storage.root");
    if (!is_directory) settings_.bucket = text("storage.s3.bucket.name");
    require(settings_.root.empty() != settings_.bucket.empty(), "storage.s3.bucket.name",
            "or rsm.config.storage.root must be set for tiered storage, but not both");
    settings_.key_prefix = text("key.prefix");
    std::string key = settings_.key_prefix + "topic";
    require(!has_key_part(key, ".") && !has_key_part(key, "..") && (settings_.root.empty() || !has_key_part(key, "")),
            "key.prefix", "must be a relative path without empty, '.' or '..' parts");
  }

  // A forgotten or misnamed endpoint must not send records and the access key to Amazon S3.
  void require_choice_of_amazon(std::string_view region) {
    for (const auto& [name, value] : properties_) {
      if (!name.starts_with(kStoreKeyPrefix) || !name.contains("endpoint")) continue;
      require(trim(value).empty(), name.substr(kStoreKeyPrefix.size()),
              "is unknown; did you mean rsm.config.storage.s3.endpoint.url?");
    }
    require(!region.empty(), "storage.s3.endpoint.url", "must be set, or rsm.config.storage.s3.region for Amazon S3");
  }

  void read_endpoint() {
    const std::string& bucket = settings_.bucket;
    require(uri_encode(bucket) == bucket && !bucket.starts_with('.'), "storage.s3.bucket.name",
            "must be only the name of a bucket");
    std::string region =
        first_text({text("storage.s3.region"), variable("AWS_REGION"), variable("AWS_DEFAULT_REGION")});
    settings_.region = first_text({region, "us-east-1"});
    require(uri_encode(settings_.region) == settings_.region, "storage.s3.region", "must be the name of a region");
    std::string custom =
        first_text({text("storage.s3.endpoint.url"), variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL")});
    if (custom.empty()) require_choice_of_amazon(region);
    std::string url = without_last_slash(first_text({custom, aws_url("s3")}));
    settings_.scheme = url.starts_with("http:") ? "http" : "https";
    std::string host = url.starts_with(settings_.scheme + "://") ? url.substr(settings_.scheme.size() + 3) : "";
    require(!host.empty() && uri_encode(host, ":[]") == host && has_valid_port(host), "storage.s3.endpoint.url",
            "must have the form https://host[:port] or http://host[:port]");
    // Proxies remove a default port from the Host header, which would invalidate the signature.
    if (host.ends_with(settings_.scheme == "http" ? ":80" : ":443")) host.erase(host.rfind(':'));
    // Other servers seldom have a DNS name for each bucket, and a wildcard certificate does not cover dots.
    constexpr std::string_view kStyleKey = "storage.s3.path.style.access.enabled";
    bool is_address = host.starts_with('[') || host.find_first_not_of("0123456789.:") == std::string::npos;
    bool by_path = is_address || is(kStyleKey, "true") || (bucket.contains('.') && settings_.scheme == "https") ||
                   (!custom.empty() && !is(kStyleKey, "false"));
    settings_.host = by_path ? host : fmt::format("{}.{}", bucket, host);
    if (by_path) settings_.bucket_path = "/" + bucket;
    settings_.storage_class = text("storage.s3.storage.class");
    require(settings_.storage_class != "GLACIER" && settings_.storage_class != "DEEP_ARCHIVE",
            "storage.s3.storage.class", "must be a class whose objects can be read without a restore");
    settings_.ca_file = first_text({text_in(properties_, "pelton.remote.ca.location"), variable("AWS_CA_BUNDLE")});
    settings_.verify_certificate = !is("storage.aws.certificate.check.enabled", "false");
  }

  void read_credentials() {
    using enum CredentialSettings::Source;
    constexpr std::string_view kProviderKey = "storage.aws.credentials.provider.class";
    constexpr std::string_view kAccessKey = "storage.aws.access.key.id";
    std::string provider = text(kProviderKey);
    provider.erase(0, provider.rfind('.') + 1);
    auto offers = [&](std::string_view name, std::string_view needed) {
      bool allowed = provider.empty() || provider == "DefaultCredentialsProvider" || provider == name;
      return allowed && !variable(needed).empty();
    };
    CredentialSettings& result = settings_.credentials;
    result.keys = {text(kAccessKey), text("storage.aws.secret.access.key"), text("storage.aws.session.token")};
    if (!result.keys.access_key.empty() || !result.keys.secret_key.empty()) {
      require(provider.empty(), kProviderKey, "cannot be combined with static keys");
    } else if (offers("EnvironmentVariableCredentialsProvider", "AWS_ACCESS_KEY_ID")) {
      result.keys = {variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"), variable("AWS_SESSION_TOKEN")};
    } else if (offers("WebIdentityTokenFileCredentialsProvider", "AWS_WEB_IDENTITY_TOKEN_FILE")) {
      result.source = kWebIdentity;
      result.endpoint = without_last_slash(
          first_text({variable("AWS_ENDPOINT_URL_STS"), variable("AWS_ENDPOINT_URL"), aws_url("sts")}));
      result.token_file = variable("AWS_WEB_IDENTITY_TOKEN_FILE");
      result.role_arn = variable("AWS_ROLE_ARN");
      result.session_name = first_text({variable("AWS_ROLE_SESSION_NAME"), "pelton"});
      require(!result.role_arn.empty(), kAccessKey, "is not set, and AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    } else if (offers("ContainerCredentialsProvider", "AWS_CONTAINER_CREDENTIALS_FULL_URI")) {
      result.source = kContainer;
      result.endpoint = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
      result.token_file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
      if (result.token_file.empty()) result.token = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    } else if (provider == "InstanceProfileCredentialsProvider") {
      result.source = kInstanceMetadata;
      result.endpoint =
          without_last_slash(first_text({variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "http://169.254.169.254"}));
    } else {
      require(provider.empty(), kProviderKey, "names a provider that is not supported, or whose variables are not set");
    }
    require(result.source != kStatic || !(result.keys.access_key.empty() || result.keys.secret_key.empty()), kAccessKey,
            "and rsm.config.storage.aws.secret.access.key must be set, unless the AWS_* variables provide credentials; "
            "to use instance metadata, set rsm.config.storage.aws.credentials.provider.class to "
            "InstanceProfileCredentialsProvider");
  }

  const SettingTexts& properties_;
  const SettingTexts& environment_;
  StoreSettings settings_;
  std::string error_;
};

}  // namespace

Result<StoreSettings, std::string> parse_store_settings(const SettingTexts& properties,
                                                        const SettingTexts& environment) {
  return StoreSettingsParser(properties, environment).parse();
}

}  // namespace pelton::storage
