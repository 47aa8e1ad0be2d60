#include "storage/object/store_settings.h"

#include <fmt/format.h>
#include <strings.h>

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <utility>

#include "reactor/base/base64.h"
#include "reactor/base/java_values.h"
#include "reactor/base/trim.h"
#include "storage/object/credential_files.h"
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

std::string uri_decode(std::string_view text) {
  std::string decoded;
  while (!text.empty()) {
    uint8_t byte = 0;
    const bool escaped = text.front() == '%' && text.size() >= 3 &&
                         std::from_chars(text.begin() + 1, text.begin() + 3, byte, 16).ptr == text.begin() + 3;
    decoded += escaped ? static_cast<char>(byte) : text.front();
    text.remove_prefix(escaped ? 3 : 1);
  }
  return decoded;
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
      read_proxy();
      read_credentials();
    }
    read_upload_options();
    if (auto ms = parse_java_long(text("pelton.remote.stall.timeout.ms")))
      settings_.stall_timeout_ms = static_cast<decltype(settings_.stall_timeout_ms)>(*ms);
    if (!error_.empty()) return std::unexpected(error_);
    return std::move(settings_);
  }

 private:
  static constexpr std::string_view kProviderKey = "storage.aws.credentials.provider.class";
  static constexpr std::string_view kAccessKey = "storage.aws.access.key.id";
  static constexpr std::string_view kFileKey = "storage.aws.credentials.file";

  static std::string full_name(std::string_view key) {
    return fmt::format("{}{}", key.starts_with("pelton.") ? "" : kStoreKeyPrefix, key);
  }
  [[nodiscard]] std::string text(std::string_view key) const { return text_in(properties_, full_name(key)); }
  [[nodiscard]] bool is(std::string_view key, const char* value) const {
    return ::strcasecmp(text(key).c_str(), value) == 0;
  }
  [[nodiscard]] std::string variable(std::string_view name) const { return text_in(environment_, name); }
  [[nodiscard]] std::string aws_url(std::string_view service) const {
    return fmt::format("https://{}.{}.amazonaws.com{}", service, settings_.region,
                       settings_.region.starts_with("cn-") ? ".cn" : "");
  }

  void require(bool holds, std::string_view key, std::string_view why) {
    if (!holds && error_.empty()) error_ = fmt::format("{} {}", full_name(key), why);
  }

  void refuse_unsupported() {
    constexpr std::string_view kWhy = "is not supported: Pelton reads and writes only unchanged segments";
    for (const char* key : {"compression.enabled", "encryption.enabled"}) require(!is(key, "true"), key, kWhy);
    require(text("segment.format").empty() || is("segment.format", "kafka"), "segment.format", kWhy);
    for (const auto& [name, value] : properties_) {
      if (!name.starts_with("rsm.config.storage.") || !(name.contains(".sse") || name.contains("encryption"))) continue;
      require(value.empty(), name.substr(kStoreKeyPrefix.size()),
              "is not supported; set pelton.remote.sse.algorithm instead");
    }
  }

  void read_location() {
    std::string backend = text("storage.backend.class");
    bool is_directory = backend == "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage";
    bool is_s3 = backend == "io.aiven.kafka.tieredstorage.storage.s3.S3Storage";
    require(backend.empty() || is_directory || is_s3, "storage.backend.class",
            "must be unset, or the full name of the plug-in's S3Storage or FileSystemStorage; Azure is not supported, "
            "and Google Cloud Storage only through its S3 API");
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
    settings_.ca_file = first_text({text("pelton.remote.ca.location"), variable("AWS_CA_BUNDLE")});
    settings_.verify_certificate = !is("storage.aws.certificate.check.enabled", "false");
  }

  void read_upload_options() {
    constexpr std::string_view kAlgorithmKey = "pelton.remote.sse.algorithm";
    constexpr std::string_view kKmsKey = "pelton.remote.sse.kms.key.id";
    settings_.encryption = text(kAlgorithmKey);
    settings_.kms_key = text(kKmsKey);
    const bool uses_kms = settings_.encryption == "aws:kms" || settings_.encryption == "aws:kms:dsse";
    require(settings_.encryption.empty() || settings_.encryption == "AES256" || uses_kms, kAlgorithmKey,
            "must be AES256, aws:kms or aws:kms:dsse");
    require(settings_.encryption.empty() || settings_.root.empty(), kAlgorithmKey,
            "needs a bucket; for a directory, encrypt its file system instead");
    require(settings_.kms_key.empty() || uses_kms, kKmsKey, "needs pelton.remote.sse.algorithm=aws:kms");
    if (auto bytes = parse_java_long(text("storage.s3.multipart.upload.part.size")))
      settings_.part_bytes = std::max(static_cast<uint64_t>(*bytes), kMinPartBytes);
  }

  void read_proxy() {
    constexpr std::string_view kKey = "pelton.remote.proxy.url";
    settings_.proxy = without_last_slash(text(kKey));
    const std::string& url = settings_.proxy;
    if (url.empty()) return;
    const std::string scheme = url.substr(0, url.find("://"));
    const std::string authority = url.substr(std::min(scheme.size() + 3, url.size()));
    const std::string host = authority.substr(authority.rfind('@') + 1);
    const std::string login = authority.contains('@') ? authority.substr(0, authority.rfind('@')) : "";
    require((scheme == "http" || scheme == "https" || scheme == "socks5" || scheme == "socks5h") &&
                host.contains(':') && uri_encode(host, ":[]") == host && has_valid_port(host) &&
                uri_encode(login, "%:!$&'()*+,;=") == login,
            kKey,
            "must have the form scheme://[user:password@]host:port, with http, https, socks5 or socks5h and a "
            "percent-encoded password");
    const std::string password = login.substr(login.find(':') + 1);
    settings_.proxy_secrets = {password, uri_decode(password), encode_base64(uri_decode(login))};
  }

  [[nodiscard]] std::string provider() const {
    std::string name = text(kProviderKey);
    return name.substr(name.rfind('.') + 1);
  }
  [[nodiscard]] bool allows(std::string_view name) const {
    return provider().empty() || provider() == "DefaultCredentialsProvider" || provider() == name;
  }
  [[nodiscard]] bool offers(std::string_view name, std::string_view needed) const {
    return allows(name) && !variable(needed).empty();
  }

  // Returns why the file has no keys, or an empty text.
  std::string use_file(decltype(CredentialSettings::reload) read) {
    auto keys = read();
    if (!keys) return keys.error();
    settings_.credentials.keys = std::move(*keys);
    settings_.credentials.reload = std::move(read);
    return {};
  }

  void use_container(std::string url) {
    CredentialSettings& result = settings_.credentials;
    result.source = CredentialSettings::Source::kContainer;
    result.endpoint = std::move(url);
    result.token_file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    if (result.token_file.empty()) result.token = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  }

  // Returns whether the shared credentials file applies. A file or profile that was chosen by name must have keys.
  bool try_shared_file() {
    constexpr std::string_view kProvider = "ProfileCredentialsProvider";
    const std::string home = variable("HOME");
    std::string path = variable("AWS_SHARED_CREDENTIALS_FILE");
    const bool chosen = !path.empty() || !variable("AWS_PROFILE").empty() || provider() == kProvider;
    if (path.empty()) path = "~/.aws/credentials";
    if (!allows(kProvider) || (path.starts_with("~/") && home.empty())) return false;
    if (path.starts_with("~/")) path.replace(0, 1, home);
    const std::string problem = use_file([path, profile = first_text({variable("AWS_PROFILE"), "default"})] {
      return read_shared_credentials(path, profile);
    });
    require(problem.empty() || !chosen, kAccessKey,
            "is not set, and the shared credentials file is unusable: " + problem);
    return problem.empty() || chosen;
  }

  void try_task_role() {
    constexpr std::string_view kVariable = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
    if (!offers("ContainerCredentialsProvider", kVariable))
      return require(provider().empty(), kProviderKey,
                     "names a provider that is not supported, or whose variables are not set");
    // Without the slash, the variable could change the host.
    require(variable(kVariable).starts_with('/'), kAccessKey,
            fmt::format("is not set, and {} must start with '/'", kVariable));
    use_container("http://169.254.170.2" + variable(kVariable));
  }

  void read_credentials() {
    using enum CredentialSettings::Source;
    CredentialSettings& result = settings_.credentials;
    result.keys = {text(kAccessKey), text("storage.aws.secret.access.key"), text("storage.aws.session.token")};
    if (!result.keys.access_key.empty() || !result.keys.secret_key.empty()) {
      for (auto key : {kProviderKey, kFileKey}) require(text(key).empty(), key, "cannot be combined with static keys");
    } else if (!text(kFileKey).empty()) {
      require(provider().empty(), kProviderKey, "cannot be combined with a credentials file");
      const std::string problem = use_file([path = text(kFileKey)] { return read_credential_properties(path); });
      require(problem.empty(), kFileKey, "is unusable: " + problem);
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
      use_container(variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"));
    } else if (provider() == "InstanceProfileCredentialsProvider") {
      result.source = kInstanceMetadata;
      result.endpoint =
          without_last_slash(first_text({variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "http://169.254.169.254"}));
    } else if (!try_shared_file()) {
      try_task_role();
    }
    require(result.source != kStatic || result.keys.complete(), kAccessKey,
            "and rsm.config.storage.aws.secret.access.key must be set, unless the AWS_* variables or "
            "~/.aws/credentials provide credentials; "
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
