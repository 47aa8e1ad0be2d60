// The login settings that Apache Kafka's tools take from KAFKA_OPTS and the other variables of the JVM.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

// Applies the KafkaClient section of the JAAS file unless the command has a login, and -Djava.security.krb5.conf for
// GSSAPI. It does nothing without SASL. It changes the environment, so call it before any client exists.
void add_java_login(Arguments& arguments, Arguments::Pairs& properties);

}  // namespace pelton::cli
