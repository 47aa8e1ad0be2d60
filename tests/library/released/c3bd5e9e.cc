// A program that was written against the headers of release c3bd5e9e. It must keep compiling without a warning, and
// keep passing its checks. Never adapt it to a later interface.
//
// It uses the functions and types that the programs of earlier releases lack, and takes the same arguments.
#include <pelton/admin.h>
#include <pelton/cluster.h>

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace {

using namespace pelton::client;

static_assert(std::is_same_v<ConfigSynonyms, std::map<std::string, std::vector<ConfigEntry>>>);
static_assert(std::is_same_v<decltype(BrokerDetails::kept_files), std::map<std::string, KeptFiles>>);
static_assert(std::is_same_v<decltype(KeptFiles::stray_bytes), int64_t>);
static_assert(std::is_same_v<decltype(KeptFiles::cut_bytes), int64_t>);

constexpr int32_t kBroker = 1;

void expect(bool holds, const std::string& what) {
  if (holds) return;
  std::cerr << "failed: " << what << '\n';
  std::_Exit(1);
}

void ok(const Error& error) { expect(!error, std::string(to_string(error.code())) + ": " + error.message()); }

template <class T>
T value_of(Expected<T> result) {
  ok(result.error());
  return *std::move(result);
}

void describe_config_synonyms(Admin& admin) {
  ok(admin.create_topic({"orders", 1, 1, {{"max.message.bytes", "5000"}}}));
  const ConfigSynonyms synonyms = value_of(admin.describe_config_synonyms({ConfigResourceType::kTopic, "orders"}));
  const std::vector<ConfigEntry>& levels = synonyms.at("max.message.bytes");
  expect(levels.front().value == "5000" && levels.front().source == ConfigSource::kTopic, "the value in force");
  expect(levels.back().name == "message.max.bytes" && levels.back().source == ConfigSource::kDefault, "the default");
}

void list_configured_groups(Admin& admin) {
  expect(value_of(admin.list_configured_groups()).empty(), "list_configured_groups without settings");
  for (const char* group : {"second", "first"}) {
    ok(admin.alter_configs({ConfigResourceType::kGroup, group}, {{"consumer.session.timeout.ms", "50000"}}));
  }
  const std::vector<std::string> sorted{"first", "second"};
  expect(value_of(admin.list_configured_groups()) == sorted, "list_configured_groups");
}

// The broker may not have measured its files yet.
void describe_broker(Admin& admin) {
  const BrokerDetails details = value_of(admin.describe_broker(kBroker));
  expect(!details.software.empty() && !details.version.empty(), "the software of the broker");
  for (const auto& [path, files] : details.kept_files) {
    expect(!path.empty() && files.stray_bytes <= 0 && files.cut_bytes <= 0, "the kept files of a new broker");
  }
}

}  // namespace

int main(int argc, char** argv) {
  expect(argc == 3, "the arguments");
  Admin admin = value_of(Admin::create({{"bootstrap.servers", argv[1]}}));
  describe_config_synonyms(admin);
  list_configured_groups(admin);
  describe_broker(admin);
  std::cout << "passed\n";
}
