#include "broker/metadata/scram_users.h"
namespace pelton::broker {
void ScramUsers::apply(const proto::UserScramCredentialRecord&) {}  // PLACEHOLDER
void ScramUsers::apply(const proto::RemoveUserScramCredentialRecord&) {}  // PLACEHOLDER
}
