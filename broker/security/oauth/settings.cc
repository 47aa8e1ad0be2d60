#include "broker/security/oauth/settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "broker/core/config/url_text.h"
#include "broker/security/tls/crl_cache.h"
#include "broker/security/tls/http_options.h"
#include "reactor/base/log.h"
#include "reactor/tls/store_file.h"

namespace pelton::broker::oauth {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kUrlKey = "sasl.oauthbearer.jwks.endpoint.url";
constexpr std::string_view kJavaPackage = "org.apache.kafka.common.security.oauthbearer.";

constexpr auto kDownloadTimeout = 10s;
// Unauthenticated clients can trigger a load, so these intervals bound the work that they cause.
constexpr auto kUrlRequestInterval = 3s;
constexpr auto kFileRequestInterval = 100ms;
// Apache Kafka notices a changed file at the next login, so a removed key must not stay valid for an hour.
constexpr std::chrono::milliseconds kFileRefresh = 1s;

// Reads the settings of one listener, and keeps the first error.
class SettingsReader {
 public:
  explicit SettingsReader(const sasl::MechanismSettings& from) : from_(from) {}

  ConfigValue value(std::string_view key) {
    auto parsed = from_.value(key);
    if (!parsed) fail(std::move(parsed.error()));
    return parsed && *parsed ? std::move(**parsed) : ConfigValue{};
  }

  std::string nonempty_text(std::string_view key) {
    std::string text = value(key).text;
    if (text.empty()) fail(fmt::format("{} must not be empty", from_.get(key).name));
    return text;
  }

  // The bounds prevent a busy loop, and an overflow of the clock.
  std::chrono::milliseconds interval(std::string_view key) {
    return std::clamp<std::chrono::milliseconds>(std::chrono::milliseconds(value(key).number), 100ms, 24h * 365);
  }

  void require_kafka_class(std::string_view key, std::initializer_list<std::string_view> accepted) {
    std::string name = value(key).text;
    if (name.empty()) return;
    if (name.starts_with(kJavaPackage) && std::ranges::count(accepted, name.substr(kJavaPackage.size())) > 0) return;
    fail(fmt::format("{}={} is not supported: Pelton runs no Java classes, and accepts only signed tokens. Use {}{}",
                     from_.get(key).name, name, kJavaPackage, *accepted.begin()));
  }

  // A missing issuer or audience is an error unless the operator has opted out of that check.
  void require_opt_out(std::string_view claim) {
    std::string expected = fmt::format("sasl.oauthbearer.expected.{}", claim);
    std::string opt_out = fmt::format("sasl.oauthbearer.allow.unverified.{}", claim);
    if (!value(opt_out).flag) {
      fail(fmt::format("OAUTHBEARER on listener {} requires {}. To accept tokens of any {}, set {}=true",
                       from_.listener, expected, claim, opt_out));
    } else {
      log_warn("Listener {} accepts OAUTHBEARER tokens of any {}, because {} is not set", from_.listener, claim,
               expected);
    }
  }

  void fail(std::string message) {
    if (error_.empty()) error_ = std::move(message);
  }
  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  const sasl::MechanismSettings& from_;
  std::string error_;
};

ClaimRules read_claim_rules(SettingsReader& reader) {
  ClaimRules rules;
  rules.audiences = reader.value("sasl.oauthbearer.expected.audience").list;
  if (rules.audiences.empty()) reader.require_opt_out("audience");
  if (std::string issuer = reader.value("sasl.oauthbearer.expected.issuer").text; !issuer.empty())
    rules.issuer = std::move(issuer);
  if (!rules.issuer) reader.require_opt_out("issuer");
  rules.clock_skew_s = static_cast<int32_t>(reader.value("sasl.oauthbearer.clock.skew.seconds").number);
  rules.subject_claim = reader.nonempty_text("sasl.oauthbearer.sub.claim.name");
  rules.scope_claim = reader.nonempty_text("sasl.oauthbearer.scope.claim.name");
  return rules;
}

Result<void, std::string> use_file(std::string_view url, KeySource::Options& options) {
  Result<std::string, std::string> path = path_of_file_url(url);
  if (!path) return std::unexpected(std::move(path.error()));
  options.name = url_without_secrets("file:" + *path).substr(std::string_view("file:").size());
  options.refresh = std::min(options.refresh, kFileRefresh);
  options.max_backoff = std::min(options.max_backoff, kFileRefresh);
  options.request_interval = kFileRequestInterval;
  options.read = [path = *path](const std::stop_token&) -> Result<std::string, std::string> {
    StoreFile file = read_store_file(path);
    if (!file.error.empty()) return std::unexpected(std::move(file.error));
    return std::move(file.bytes);
  };
  return {};
}

// As in Apache Kafka, the stores for the key server are set by options of the listener's JAAS entry.
ConfigTexts read_ssl_options(const sasl::MechanismSettings& from) {
  ConfigTexts options;
  for (const proto::sasl::JaasEntry& entry : from.jaas) options.insert(entry.options.begin(), entry.options.end());
  return options;
}

Result<void, std::string> use_server(const sasl::MechanismSettings& from, const std::string& url,
                                     KeySource::Options& options) {
  Result<HttpRequest, std::string> request = make_http_request(url, read_ssl_options(from), from.layers.java);
  if (!request) return std::unexpected(std::move(request.error()));
  request->max_bytes = kMaxKeySetBytes;
  request->timeout = kDownloadTimeout;
  options.name = url_without_secrets(url);
  if (request->url.size() != url.size())
    log_warn("The user name and password in {} are not sent to the server", options.name);
  if (url_scheme(url) == "http") {
    log_warn(
        "Listener {} loads its key set {} without TLS. An attacker on that network path can log in as any user; "
        "use an https or file URL",
        from.listener, options.name);
  } else if (java::flag(from.layers.java, java::kCheckRevocation)) {
    auto checker = CrlCache::shared(RevocationSettings::of(from.layers));
    if (!checker) return std::unexpected(std::move(checker.error()));
    request->revocation = std::move(*checker);
  }
  options.request_interval = kUrlRequestInterval;
  options.read = [download = std::move(*request), stores = read_ssl_options(from), properties = from.layers.java,
                  name = options.name, usable = true](const std::stop_token& stop) mutable {
    auto renewed = make_http_request(download.url, stores, properties);
    if (renewed) {
      download.trusted_pem = std::move(renewed->trusted_pem);
      download.identity_pem = std::move(renewed->identity_pem);
    } else if (usable) {
      log_warn("Keeping the previous TLS stores for the key set {}: {}", name, renewed.error());
    }
    usable = renewed.has_value();
    return http_get(download, stop);
  };
  return load_libcurl();
}

bool is_allowed_url(const std::string& url, const ConfigTexts& java_properties) {
  auto allowed = java_properties.find(java::kAllowedOauthUrls);
  return allowed == java_properties.end() ||
         std::ranges::any_of(split_list(allowed->second), [&](const std::string& each) {
           return each == url || (each.starts_with("file:") && url.starts_with("file:") &&
                                  path_of_file_url(each) == path_of_file_url(url));
         });
}

}  // namespace

Result<Settings, std::string> read_settings(const sasl::MechanismSettings& from) {
  SettingsReader reader(from);
  reader.require_kafka_class("sasl.server.callback.handler.class",
                             {"OAuthBearerValidatorCallbackHandler", "secured.OAuthBearerValidatorCallbackHandler"});
  reader.require_kafka_class("sasl.oauthbearer.jwt.validator.class", {"DefaultJwtValidator", "BrokerJwtValidator"});
  std::string url = reader.value(kUrlKey).text;
  if (url.empty())
    reader.fail(fmt::format(
        "OAUTHBEARER on listener {} requires {}, the file or https URL of the identity provider's keys. Pelton does "
        "not accept the unsigned tokens of Apache Kafka's default validator",
        from.listener, kUrlKey));

  Settings settings;
  settings.rules = read_claim_rules(reader);
  settings.keys.refresh = reader.interval("sasl.oauthbearer.jwks.endpoint.refresh.ms");
  settings.keys.backoff = reader.interval("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms");
  settings.keys.max_backoff = reader.interval("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms");
  if (!reader.error().empty()) return std::unexpected(reader.error());

  if (!is_allowed_url(url, from.layers.java))
    return std::unexpected(fmt::format("{} is not in the list -D{}", from.get(kUrlKey).name, java::kAllowedOauthUrls));
  const std::string scheme = url_scheme(url);
  settings.keys_in_file = scheme == "file";
  Result<void, std::string> used = std::unexpected("the URL must start with file:, https: or http:");
  if (settings.keys_in_file) used = use_file(url, settings.keys);
  if (scheme == "https" || scheme == "http") used = use_server(from, url, settings.keys);
  if (!used) return std::unexpected(fmt::format("{} cannot be used: {}", from.get(kUrlKey).name, used.error()));
  return settings;
}

}  // namespace pelton::broker::oauth
