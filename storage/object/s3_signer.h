// Signs S3 requests with AWS Signature Version 4. libcurl's own signer differs between its versions.
#pragma once

#include <ctime>
#include <map>
#include <string>
#include <string_view>

#include "storage/object/store_settings.h"

namespace pelton::storage {

using HttpHeaders = std::map<std::string, std::string>;  // The names are in lower case.

struct S3Request {
  std::string method;
  std::string path;   // It is encoded.
  std::string query;  // It is encoded, and sorted by name.
  HttpHeaders headers;
  std::string payload_hash;
};

// Adds the authorization header and those that it depends on. All headers are signed.
void sign_s3_request(S3Request& request, const S3Credentials& credentials, std::string_view region, time_t now);

// Percent-encodes everything except the unreserved characters of RFC 3986 and those in `keep`.
std::string uri_encode(std::string_view text, std::string_view keep = {});
std::string sha256_hex(std::string_view text);

}  // namespace pelton::storage
