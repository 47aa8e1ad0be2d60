// Contacts all bootstrap servers at once, so that one that hangs does not hide the others.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"

namespace pelton::cli {

struct FirstContact {
  std::optional<client::Admin> admin;  // It is connected to a broker that has responded.
  std::vector<std::string> silent;     // These addresses had neither responded nor failed 1 s after that broker.
  std::vector<std::string> usable;     // These are all other addresses.
};

// Fails if no broker responds. The result is empty if an admin client does not accept the properties.
Expected<FirstContact> make_first_contact(Arguments::Pairs properties);

}  // namespace pelton::cli
