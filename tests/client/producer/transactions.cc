// The mode "transactions" of producer_driver.
#include <cstdio>
#include <iostream>
#include <string>

#include "tests/client/producer/driver.h"

namespace pelton::client::test {

void run_transactions(const Arguments& arguments) {
  Producer producer = create_producer(arguments);
  const std::string& topic = arguments.text("topic");
  GroupMetadata member{topic};
  for (std::string step; std::cin >> step;) {
    Error error;
    if (step == "init") {
      error = producer.init_transactions();
    } else if (step == "begin") {
      error = producer.begin_transaction();
    } else if (step == "commit") {
      error = producer.commit_transaction();
    } else if (step == "abort") {
      error = producer.abort_transaction();
    } else if (step == "flush") {
      error = producer.flush();
    } else if (step.starts_with("member=")) {
      member.member_id = step.substr(step.find('=') + 1);
    } else if (step.starts_with("generation=")) {
      member.member_epoch = std::stoi(step.substr(step.find('=') + 1));
    } else if (step.starts_with("offset=")) {
      error = producer.send_offsets({{{topic, 0}, {std::stoll(step.substr(step.find('=') + 1))}}}, member);
    } else {
      error = producer.send({.topic = topic, .value = step}, {});
    }
    std::puts(name_of(error).c_str());
  }
  require_success(producer.close());
}

}  // namespace pelton::client::test
