#include "broker/core/config/java_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <string_view>
#include <utility>

#include "broker/core/config/config_value.h"
#include "broker/core/config/java_properties.h"
#include "broker/core/config/url_text.h"
#include "reactor/base/java_properties.h"
#include "reactor/tls/store_file.h"

namespace pelton::broker {
namespace {

// The JVM and kafka-run-class.sh put the variables in this order, and a later option overrides an earlier one.
constexpr std::array<std::string_view, 10> kJavaVariables = {
    "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS",  "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS", "KAFKA_JMX_OPTS",   "KAFKA_LOG4J_OPTS", "KAFKA_OPTS",
    "EXTRA_ARGS",        "_JAVA_OPTIONS"};

enum class JavaSyntax : uint8_t {
  kScript,  // A shell splits the variable at white space, without regard to quotes.
  kJvm,     // Quotes group words.
  kFile,    // Quotes group words, and # starts a comment.
};

std::vector<std::string> split_java_words(std::string_view text, JavaSyntax syntax) {
  std::vector<std::string> words(1);
  char quote = 0;
  for (size_t at = 0; at < text.size(); ++at) {
    char c = text[at];
    // Quotes around whole options are a common mistake in Compose files, and must not hide the options.
    bool opens = (c == '"' || c == '\'') && (syntax != JavaSyntax::kScript || words.back().empty());
    bool splits = std::isspace(static_cast<unsigned char>(c)) != 0 && (quote == 0 || syntax == JavaSyntax::kScript);
    if (quote != 0 && c == quote) {
      quote = 0;
    } else if (quote == 0 && opens) {
      quote = c;
    } else if (quote == 0 && c == '#' && syntax == JavaSyntax::kFile && words.back().empty()) {
      at = std::min(text.find('\n', at), text.size());
    } else if (!splits) {
      words.back().push_back(c);
    } else if (!words.back().empty()) {
      words.emplace_back();
    }
  }
  return words;
}

class JavaOptionReader {
 public:
  explicit JavaOptionReader(ConfigFindings& findings) : findings_(findings) {}

  void add_variable(std::string_view name, std::string_view text) {
    const std::string place(name);
    for (const std::string& word :
         split_java_words(text, name.contains("JAVA") ? JavaSyntax::kJvm : JavaSyntax::kScript)) {
      if (!word.starts_with('@') && !word.starts_with("-XX:VMOptionsFile=")) {
        add_word(word, place);
        continue;
      }
      const std::string path = word.substr(word.starts_with('@') ? 1 : word.find('=') + 1);
      for (const std::string& each : split_java_words(read_file(path, place), JavaSyntax::kFile)) add_word(each, path);
    }
  }

  std::vector<JavaOption> finish() {
    auto file = std::ranges::find(options_, "java.security.properties", &JavaOption::name);
    if (file != options_.end()) {
      const JavaOption named = std::move(*file);
      options_.erase(file);
      add_security_properties(named);
    }
    // The JDK also uses its default roots if this file is missing.
    std::erase_if(options_, [&](const JavaOption& each) {
      if (each.name != java::kTrustStore || read_store_file(each.value).error != kMissingFileError) return false;
      findings_.notices.push_back(
          fmt::format("{}: the file of {} does not exist, and is ignored", each.place, each.name));
      return true;
    });
    return std::move(options_);
  }

 private:
  void add(JavaOption option) {
    std::erase_if(options_,
                  [&](const JavaOption& each) { return each.kind == option.kind && each.name == option.name; });
    options_.push_back(std::move(option));
  }

  void add_word(const std::string& word, const std::string& place) {
    size_t equals = std::min(word.find('='), word.size());
    if (word.starts_with("-D")) {
      add({JavaOption::Kind::kSystemProperty, word.substr(2, equals - 2),
           word.substr(std::min(equals + 1, word.size())), place});
    } else if (word.starts_with("-javaagent:") || word.starts_with("-agent")) {
      add({JavaOption::Kind::kAgent, word.substr(0, equals), {}, place});
    }
  }

  void add_security_properties(const JavaOption& option) {
    // A second equals sign makes the file replace the JDK's own.
    std::string path = option.value.substr(option.value.starts_with('=') ? 1 : 0);
    if (url_scheme(path) == "file") path = path_of_file_url(path).value_or(path);
    auto properties = parse_java_properties(read_file(path, option.place));
    if (!properties) {
      return findings_.errors.push_back(
          fmt::format("{} line {}: {}", path, properties.error().line, properties.error().reason));
    }
    for (const JavaProperty& each : *properties)
      add({JavaOption::Kind::kSecurityProperty, each.key, std::string(trimmed(each.value)), path});
  }

  std::string read_file(const std::string& path, std::string_view place) {
    StoreFile file = read_store_file(path);
    if (file.error == kMissingFileError) {
      findings_.notices.push_back(
          fmt::format("{}: {} does not exist, and is ignored", place, url_without_secrets(path)));
    } else if (!file.error.empty() && file.error != kEmptyFileError) {
      findings_.errors.push_back(
          fmt::format("{}: cannot check the security options in {}: {}; correct or remove the option", place,
                      url_without_secrets(path), file.error));
    }
    return std::move(file.bytes);
  }

  ConfigFindings& findings_;
  std::vector<JavaOption> options_;
};

}  // namespace

std::vector<JavaOption> read_java_options(const std::vector<std::string>& environment, ConfigFindings& findings) {
  JavaOptionReader reader(findings);
  for (std::string_view name : kJavaVariables) {
    for (std::string_view variable : environment) {
      if (variable.starts_with(name) && variable.substr(name.size()).starts_with('='))
        reader.add_variable(name, variable.substr(name.size() + 1));
    }
  }
  return reader.finish();
}

}  // namespace pelton::broker
