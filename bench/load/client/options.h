// Command line of the bench's programs: --name value, and what follows `--`. An option that the
// program did not ask for ends it, so that a misspelt one is not a silent default.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
}

namespace pelton::bench {

class Options {
 public:
  Options(int argc, char** argv);
  ~Options();

  std::string text(const std::string& name, std::string_view otherwise);
  int64_t number(const std::string& name, int64_t otherwise);
  std::vector<std::string> all(const std::string& name);
  // Comma-separated numbers.
  std::vector<int64_t> numbers(const std::string& name, std::string_view otherwise);
  // Call after the last option was asked for: what is left over is an error.
  void done() const;
  const std::vector<std::string>& rest() const { return rest_; }

 private:
  void parse() const;

  // CLI11 is slow to compile, so only options.cc includes it.
  std::unique_ptr<CLI::App> parser_;
  std::vector<std::string> arguments_;
  std::vector<std::string> rest_;
};

}  // namespace pelton::bench
