// The command line of the test programs in this folder: a mode, then `--option value` pairs and `property=value`
// words in any order. The programs use only the public API of the client library.
#pragma once

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>
#include <utility>

#include "pelton/error.h"
#include "pelton/properties.h"

namespace pelton::client::test {

[[noreturn]] inline void fail(const std::string& message) {
  std::fflush(stdout);
  std::fprintf(stderr, "FAILED: %s\n", message.c_str());
  std::_Exit(1);
}

inline void require(bool condition, const std::string& message) {
  if (!condition) fail(message);
}

inline std::string name_of(const Error& error) { return error ? std::string(to_string(error.code())) : "NONE"; }

inline void require_success(const Error& error) {
  if (error) fail(name_of(error) + ": " + error.message());
}

template <class T>
T value_of(Expected<T> result) {
  require_success(result.error());
  return *std::move(result);
}

inline void log_to_stderr(LogLevel level, std::string_view message) {
  if (level != LogLevel::kDebug) std::fprintf(stderr, "%.*s\n", static_cast<int>(message.size()), message.data());
}

class Arguments {
 public:
  Arguments(int count, char** words) {
    require(count > 1, "the first argument must be a mode");
    mode_ = words[1];
    for (int i = 2; i < count; ++i) {
      std::string word = words[i];
      size_t equals = word.find('=');
      if (word.rfind("--", 0) == 0 && i + 1 < count) {
        options_[word.substr(2)] = words[++i];
      } else {
        require(equals != std::string::npos, "unexpected argument " + word);
        properties_.set(word.substr(0, equals), word.substr(equals + 1));
      }
    }
  }

  [[nodiscard]] const std::string& mode() const { return mode_; }
  [[nodiscard]] const Properties& properties() const { return properties_; }
  [[nodiscard]] bool has(const std::string& name) const { return options_.count(name) != 0; }
  [[nodiscard]] const std::string& text(const std::string& name) const {
    require(has(name), "--" + name + " is missing");
    return options_.at(name);
  }
  [[nodiscard]] int64_t number(const std::string& name, int64_t otherwise) const {
    return has(name) ? std::stoll(text(name)) : otherwise;
  }

 private:
  std::string mode_;
  std::map<std::string, std::string> options_;
  Properties properties_;
};

}  // namespace pelton::client::test
