// The commands for users, delegation tokens, ACLs and quotas.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command user_list_command();
Command user_create_command();
Command user_set_command();
Command user_delete_command();
Command token_list_command();
Command token_create_command();
Command token_renew_command();
Command token_expire_command();
Command acl_list_command();
Command acl_add_command();
Command acl_delete_command();
Command quota_list_command();
Command quota_set_command();
Command quota_delete_command();

}  // namespace pelton::cli
