// Interprets the responses of S3 and of the services that issue temporary credentials. The functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/object/http_connection.h"

namespace pelton::storage {

struct TemporaryCredentials {
  S3Credentials keys;
  int64_t expires_ms = 0;
};

// Returns the code of an error document, such as "SlowDown", or an empty text.
std::string s3_error_code(std::string_view body);
// Classifies a response that is not a success, and quotes the server's reason without the `secrets` of the request.
//
// Only NoSuchKey, and no other 404 response, means that an object is missing.
StoreError s3_error(const HttpReply& reply, const std::vector<std::string>& secrets = {});
// Replaces each secret, and any 12 consecutive bytes of one, in plain and percent-encoded form. It shortens a long
// text.
std::string hide_secrets(std::string_view text, const std::vector<std::string>& secrets);

// Checks that a successful response to a request for `range`, which is not empty, starts at that range.
StoreResult<void> check_content_range(const HttpReply& reply, ObjectRange range);

// Parses the response to ListObjectsV2.
std::optional<ObjectPage> parse_object_page(std::string_view body, std::string_view prefix);
// Returns the id in the response to CreateMultipartUpload, or an empty text.
std::string parse_upload_id(std::string_view body);
// These build the request and check the response of CompleteMultipartUpload.
std::string completion_document(const std::vector<std::string>& etags);
bool confirms_completion(std::string_view body);
// Parses the XML of AssumeRoleWithWebIdentity, or the JSON of a container endpoint or of instance metadata.
std::optional<TemporaryCredentials> parse_temporary_credentials(std::string_view body);

}  // namespace pelton::storage
