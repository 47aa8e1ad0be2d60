// Reads access keys from files. The functions block, and their errors never quote the contents.
#pragma once

#include <string>

#include "storage/object/store_settings.h"

namespace pelton::storage {

// Reads a profile of AWS's shared credentials file.
Result<S3Credentials, std::string> read_shared_credentials(const std::string& path, const std::string& profile);
// Reads the properties file of Aiven's plug-in, whose keys may lack the prefix "rsm.config.storage.".
Result<S3Credentials, std::string> read_credential_properties(const std::string& path);

}  // namespace pelton::storage
