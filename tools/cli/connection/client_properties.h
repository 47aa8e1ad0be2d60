// Decides which properties each client of the tool receives, and reads the file of --command-config.
#pragma once

#include <set>
#include <string>

#include "pelton/properties.h"
#include "tools/cli/base/command.h"

namespace pelton::cli {

enum class ClientKind { kProducer, kConsumer, kGroupMember, kShareMember, kAdmin };

// Omits the properties of the other kinds of client. An unknown name is passed on, so that the client reports it.
client::Properties properties_for(ClientKind kind, const Arguments::Pairs& all);

// Replaces librdkafka's names. Each source of properties needs this before it is merged with another.
Arguments::Pairs with_canonical_names(Arguments& arguments, const Arguments::Pairs& properties);

struct FileNotes {
  std::set<std::string> ignored_classes;  // These properties name Java plug-ins.
  std::string backslash_hint;             // It may explain a failed login.
};

// Adds the properties of the file that `properties` lacks. As in Apache Kafka's tools, the file may contain anything
// else too. Such an entry is ignored: silently, with a warning if it looks intended for this tool, or with a usage
// error if the connection would be less secure without it.
FileNotes add_command_config(Arguments& arguments, Arguments::Pairs& properties);

}  // namespace pelton::cli
