#include "storage/object/credentials.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "reactor/base/trim.h"
#include "reactor/tls/store_file.h"

namespace pelton::storage {
namespace {

// Returns the document that contains the temporary keys.
StoreResult<std::string> request_credentials(const StoreSettings& settings, StoreOperation& operation) {
  const CredentialSettings& from = settings.credentials;
  HttpConnection connection(settings);
  HttpCall call;
  // The other endpoints are local to this machine. A proxy would see their keys, or obtain those of its own host.
  call.uses_proxy = from.source == CredentialSettings::Source::kWebIdentity;
  std::vector<std::string> secrets = settings.proxy_secrets;
  auto send = [&](const char* method, const std::string& path) -> StoreResult<std::string> {
    call.method = method;
    call.url = from.endpoint + path;
    auto reply = connection.send(call, operation);
    if (!reply || reply->status != 200) return std::unexpected(reply ? s3_error(*reply, secrets) : reply.error());
    return std::string(trim(reply->body));
  };
  if (from.source == CredentialSettings::Source::kInstanceMetadata) {
    call.headers = {{"x-aws-ec2-metadata-token-ttl-seconds", "300"}};
    auto session = send("PUT", "/latest/api/token");
    if (!session) return session;
    secrets.push_back(*session);
    call.headers = {{"x-aws-ec2-metadata-token", *session}};
    const std::string roles = "/latest/meta-data/iam/security-credentials/";
    auto role = send("GET", roles);
    return role ? send("GET", roles + uri_encode(*role, "+=,@")) : role;
  }
  // The file is read every time, because Kubernetes replaces the token before it expires.
  StoreFile token = read_store_file(from.token_file);
  if (!token.error.empty())
    return store_failure(StoreError::Kind::kRefused, fmt::format("cannot read {}: {}", from.token_file, token.error));
  secrets.push_back(from.token);
  secrets.emplace_back(trim(token.bytes));
  if (from.source == CredentialSettings::Source::kContainer) {
    if (!from.token.empty()) call.headers["authorization"] = from.token;
    if (!token.bytes.empty()) call.headers["authorization"] = trim(token.bytes);
    return send("GET", "");
  }
  call.form = fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}&WebIdentityToken={}",
      uri_encode(from.role_arn), uri_encode(from.session_name), uri_encode(trim(token.bytes)));
  return send("POST", "/");
}

StoreResult<TemporaryCredentials> obtain_credentials(const StoreSettings& settings, StoreOperation& operation) {
  using enum StoreError::Kind;
  auto document = request_credentials(settings, operation);
  if (auto parsed = parse_temporary_credentials(document.value_or(""))) return std::move(*parsed);
  StoreError error = document ? StoreError{kUnavailable, "the response is malformed"} : document.error();
  return store_failure(error.kind == kUnavailable ? kUnavailable : kRefused,
                       "cannot obtain temporary credentials: " + error.message);
}

}  // namespace

StoreResult<S3Credentials> CredentialCache::get(StoreOperation& operation) {
  using namespace std::chrono_literals;
  using std::chrono::milliseconds;
  if (settings_.credentials.source == CredentialSettings::Source::kStatic) return static_keys();
  std::unique_lock lock(mutex_);
  while (renewing_ && StoreClock::now() >= expires_at_) {
    if (auto wanted = operation.heartbeat(); !wanted) return std::unexpected(wanted.error());
    renewed_.wait_for(lock, 100ms);
  }
  auto now = StoreClock::now();
  if (!renewing_ && now >= renew_at_) {
    renewing_ = true;
    lock.unlock();
    auto obtained = obtain_credentials(settings_, operation);
    lock.lock();
    renewing_ = false;
    renewed_.notify_all();
    now = StoreClock::now();
    if (obtained) {
      // Keys that seem to have expired are still tried, because the clocks may differ.
      auto life = std::clamp<milliseconds>(milliseconds(obtained->expires_ms - std::time(nullptr) * 1'000), 2s, 24h);
      keys_ = std::move(obtained->keys);
      expires_at_ = now + life;
      renew_at_ = expires_at_ - std::min<milliseconds>(life / 2, 10min);
    } else {
      last_error_ = obtained.error();
      renew_at_ = now + (now + 10s < expires_at_ ? 10s : 500ms);
    }
  }
  if (now >= expires_at_) return std::unexpected(last_error_);
  return keys_;
}

S3Credentials CredentialCache::static_keys() {
  std::unique_lock lock(mutex_);
  if (settings_.credentials.reload && !renewing_ && StoreClock::now() >= renew_at_) {
    renewing_ = true;
    lock.unlock();
    std::ignore = reload();
    lock.lock();
    renewing_ = false;
    renew_at_ = StoreClock::now() + std::chrono::seconds(10);
  }
  return keys_;
}

Result<S3Credentials, std::string> CredentialCache::reload() {
  auto keys = settings_.credentials.reload();
  std::scoped_lock lock(mutex_);
  if (keys) keys_ = *keys;
  return keys;
}

void CredentialCache::review(const S3Credentials& keys, std::string_view code, StoreError& error) {
  if (settings_.credentials.source != CredentialSettings::Source::kStatic) {
    if (code != "ExpiredToken" && code != "InvalidToken" && code != "TokenRefreshRequired" &&
        code != "InvalidAccessKeyId")
      return;
    std::scoped_lock lock(mutex_);
    if (keys == keys_) renew_at_ = expires_at_ = {};
    error.kind = StoreError::Kind::kUnavailable;
  } else if (settings_.credentials.reload) {
    const auto current = reload();
    if (!current) error.message += "; the keys cannot be reloaded: " + current.error();
    if (current && *current != keys) error.kind = StoreError::Kind::kUnavailable;
  }
}

}  // namespace pelton::storage
