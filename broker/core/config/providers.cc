#include "broker/core/config/providers.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <ranges>
#include <set>
#include <system_error>
#include <utility>

#include "broker/core/config/config_fault.h"
#include "broker/core/config/config_value.h"
#include "broker/core/config/file_text.h"
#include "broker/core/config/java_pattern.h"
#include "broker/core/config/keys.h"
#include "reactor/base/java_properties.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

constexpr std::string_view kProvidersKey = "config.providers";
constexpr std::string_view kProviderPackage = "org.apache.kafka.common.config.provider.";
constexpr size_t kMaxProviderFileBytes = 1 << 20;
constexpr size_t kMaxResolvedBytes = 16 << 20;

enum class ProviderKind { kEnvironment, kFile, kDirectory };

struct ProviderClass {
  std::string_view name;  // The name is relative to kProviderPackage.
  ProviderKind kind;
  std::string_view parameter;
};

constexpr std::array<ProviderClass, 3> kProviderClasses = {{
    {"EnvVarConfigProvider", ProviderKind::kEnvironment, "allowlist.pattern"},
    {"FileConfigProvider", ProviderKind::kFile, "allowed.paths"},
    {"DirectoryConfigProvider", ProviderKind::kDirectory, "allowed.paths"},
}};

struct ConfigProvider {
  ProviderKind kind = ProviderKind::kEnvironment;
  std::string restriction_key;                       // This key sets one of the next two members.
  std::shared_ptr<re2::RE2> allowed_variables;       // Null allows every variable.
  std::vector<std::filesystem::path> allowed_paths;  // The paths are canonical. An empty list allows every path.
};

struct ProviderReference {
  std::string_view text;  // This is the whole reference, with its braces.
  std::string_view provider;
  std::string_view path;
  std::string_view key;
};

using ProvidedText = Result<std::string, std::string>;

// The first two colons separate the parts, so only the key can contain one.
std::optional<ProviderReference> next_reference(std::string_view text) {
  while (true) {
    size_t open = text.find("${");
    size_t close = text.find('}', open);
    if (close == std::string_view::npos) return std::nullopt;
    std::string_view body = text.substr(open + 2, close - open - 2);
    if (size_t colon = body.find(':'); colon != std::string_view::npos) {
      ProviderReference reference{
          text.substr(open, close - open + 1), body.substr(0, colon), {}, body.substr(colon + 1)};
      if (size_t second = reference.key.find(':'); second != std::string_view::npos) {
        reference.path = reference.key.substr(0, second);
        reference.key.remove_prefix(second + 1);
      }
      return reference;
    }
    text.remove_prefix(close + 1);
  }
}

ProvidedText read_provider_file(const std::filesystem::path& path) {
  auto unreadable = [&](std::string_view why) { return fail(fmt::format("cannot read {}: {}", path.string(), why)); };
  std::error_code error;
  // Opening a FIFO would block.
  if (!std::filesystem::is_regular_file(path, error)) return unreadable(error ? error.message() : "not a regular file");
  std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen(path.c_str(), "rbe"), &std::fclose);
  if (file == nullptr) return unreadable(to_string(SysError{errno}));
  std::string bytes;
  std::array<char, 4096> chunk{};
  for (size_t size = chunk.size(); size == chunk.size() && bytes.size() <= kMaxProviderFileBytes;) {
    size = std::fread(chunk.data(), 1, chunk.size(), file.get());
    bytes.append(chunk.data(), size);
  }
  if (std::ferror(file.get()) != 0) return unreadable(to_string(SysError{errno}));
  if (bytes.size() > kMaxProviderFileBytes) return unreadable("the file is larger than 1 MiB");
  return decode_text_file(bytes, path.string());
}

ProvidedText value_from_environment(const ConfigProvider& provider, const ProviderReference& reference,
                                    const std::vector<std::string>& environment) {
  if (!reference.path.empty())
    return fail(fmt::format("this provider takes no path or default; write ${{{}:NAME}}", reference.provider));
  std::string name(reference.key);
  if (provider.allowed_variables != nullptr && !re2::RE2::FullMatch(name, *provider.allowed_variables))
    return fail(fmt::format("the variable does not match {}", provider.restriction_key));
  for (const std::string& variable : environment)
    if (variable.starts_with(name + "=")) return variable.substr(name.size() + 1);
  return fail("the environment variable is not set");
}

ProvidedText value_from_properties(const std::filesystem::path& path, std::string_view key) {
  ProvidedText text = read_provider_file(path);
  if (!text) return text;
  auto properties = parse_java_properties(*text);
  if (!properties)
    return fail(fmt::format("{} line {}: {}", path.string(), properties.error().line, properties.error().reason));
  for (const JavaProperty& property : std::views::reverse(*properties))
    if (property.key == key) return property.value;
  return fail(fmt::format("the file has no such key; it must be a properties file with a line {}=value", key));
}

ProvidedText value_from_directory(const std::filesystem::path& directory, std::string_view name) {
  if (name.contains('/')) return fail("the key must be the name of a file in the directory, without a slash");
  ProvidedText text = read_provider_file(directory / name);
  if (!text) return text;
  // Editors and echo add a line break, which would corrupt a value that has more text after the reference.
  std::string_view line = trimmed(*text);
  return line.find_first_of("\r\n") == std::string_view::npos ? std::string(line) : *text;
}

ProvidedText value_from_path(const ConfigProvider& provider, const ProviderReference& reference) {
  if (reference.path.empty())
    return fail(fmt::format("this provider needs a path; write ${{{}:PATH:KEY}}", reference.provider));
  std::filesystem::path path(reference.path);
  if (!provider.allowed_paths.empty()) {
    std::error_code error;
    path = std::filesystem::canonical(path, error);
    if (error) return fail(fmt::format("cannot read {}: {}", reference.path, error.message()));
    auto contains_path = [&](const std::filesystem::path& allowed) {
      return std::ranges::mismatch(allowed, path).in1 == allowed.end();
    };
    if (std::ranges::none_of(provider.allowed_paths, contains_path))
      return fail(fmt::format("{} is outside {}", path.string(), provider.restriction_key));
  }
  return provider.kind == ProviderKind::kFile ? value_from_properties(path, reference.key)
                                              : value_from_directory(path, reference.key);
}

Result<void, std::string> restrict_provider(ConfigProvider& provider, const std::string& restriction) {
  if (provider.kind == ProviderKind::kEnvironment) {
    auto pattern = compile_java_pattern(restriction);
    if (!pattern) return fail("not a regular expression that Pelton supports: " + pattern.error());
    provider.allowed_variables = std::move(*pattern);
    return {};
  }
  for (const std::string& path : split_list(restriction)) {
    if (!path.starts_with('/')) return fail(fmt::format("\"{}\" is not an absolute path", path));
    std::error_code error;
    provider.allowed_paths.push_back(std::filesystem::canonical(path, error));
    if (error) return fail(fmt::format("{}: {}", path, error.message()));
  }
  return {};
}

// Implements a ValueReader. The parts of the value that do not come from files stay as they were at startup.
class RereadableValue {
 public:
  struct FilePart {
    ConfigProvider provider;
    std::string reference;
    size_t start = 0;  // The part has this position and size in the value at startup.
    size_t size = 0;
  };

  RereadableValue(std::string key, std::string initial, std::vector<FilePart> parts)
      : key_(std::move(key)), initial_(std::move(initial)), parts_(std::move(parts)), last_(trimmed(initial_)) {}

  std::string read() {
    const std::lock_guard lock(mutex_);
    const ProvidedText value = assemble();
    if (value) last_ = trimmed(*value);
    if (!value && !failing_) log_warn("Keeping the previous value of {}: {}", key_, printable(value.error()));
    failing_ = !value;
    return last_;
  }

 private:
  [[nodiscard]] ProvidedText assemble() const {
    std::string value = initial_;
    for (const FilePart& part : std::views::reverse(parts_)) {
      ProvidedText text = value_from_path(part.provider, *next_reference(part.reference));
      if (!text) return text;
      // An emptied truststore would count as absent, which selects the system's certificate authorities.
      if (text->empty() && part.size > 0) return fail(part.reference + " is empty");
      value.replace(part.start, part.size, *text);
    }
    return value;
  }

  const std::string key_;
  const std::string initial_;
  const std::vector<FilePart> parts_;
  std::mutex mutex_;
  std::string last_;
  bool failing_ = false;
};

class ProviderResolver {
 public:
  ProviderResolver(Settings& settings, const std::vector<std::string>& environment, ConfigFindings& findings)
      : settings_(settings), environment_(environment), findings_(findings) {}

  bool run(bool all_keys) {
    size_t earlier_errors = findings_.errors.size();
    if (const Setting* list = find_setting(settings_, kProvidersKey)) {
      for (const std::string& name : split_list(list->value))
        if (!name.empty()) add_provider(name, *list);
    }
    if (findings_.errors.size() > earlier_errors) return false;
    for (auto& [name, setting] : settings_) {
      const BrokerKey* key = find_broker_key(without_listener(name));
      if (is_provider_key(name)) {
        warn_if_unused(setting);
      } else if (all_keys ? name != kProvidersKey : key != nullptr && key->name != kProvidersKey) {
        resolve(setting, all_keys || key->acts());
      }
    }
    return findings_.errors.size() == earlier_errors;
  }

 private:
  void reject(const Setting& setting, std::string_view why) {
    findings_.errors.push_back(fmt::format("{}: {}={}: {}", setting.place, setting.key, setting.value, why));
  }

  void add_provider(const std::string& name, const Setting& list) {
    std::string class_key = fmt::format("{}.{}.class", kProvidersKey, name);
    const Setting* class_name = find_setting(settings_, class_key);
    if (class_name == nullptr) return reject(list, fmt::format("set {} to the class of the provider", class_key));
    const auto* known = std::ranges::find(kProviderClasses, class_name->value, [](const ProviderClass& each) {
      return std::string(kProviderPackage).append(each.name);
    });
    if (known == kProviderClasses.end()) {
      return reject(*class_name,
                    fmt::format("Pelton cannot load Java classes; use {} followed by one of {}", kProviderPackage,
                                fmt::join(std::views::transform(kProviderClasses, &ProviderClass::name), ", ")));
    }
    ConfigProvider provider{.kind = known->kind,
                            .restriction_key = fmt::format("{}.{}.param.{}", kProvidersKey, name, known->parameter)};
    if (const Setting* restriction = find_setting(settings_, provider.restriction_key)) {
      if (auto done = restrict_provider(provider, restriction->value); !done) return reject(*restriction, done.error());
    }
    reject_misspelled_parameter(fmt::format("{}.{}.", kProvidersKey, name), known->parameter);
    used_keys_.insert({class_key, provider.restriction_key});
    providers_.insert_or_assign(name, std::move(provider));
  }

  // Ignoring a misspelled restriction would allow every file or variable.
  void reject_misspelled_parameter(const std::string& prefix, std::string_view parameter) {
    std::string intended = fmt::format("param.{}", parameter);
    const std::array<std::string_view, 1> known = {intended};
    for (const auto& [key, setting] : settings_) {
      if (!key.starts_with(prefix)) continue;
      std::string_view rest = std::string_view(key).substr(prefix.size());
      if (rest == intended || (rest != parameter && suggest_key(rest, known).empty())) continue;
      findings_.errors.push_back(
          fmt::format("{}: unknown key {}; did you mean {}{}?", setting.place, key, prefix, intended));
    }
  }

  void warn_if_unused(const Setting& setting) {
    if (used_keys_.contains(setting.key)) return;
    bool is_listed = std::ranges::any_of(providers_, [&](const auto& provider) {
      return setting.key.starts_with(fmt::format("{}.{}.", kProvidersKey, provider.first));
    });
    findings_.notices.push_back(
        fmt::format("{}: {} is ignored, because {}", setting.place, setting.key,
                    is_listed ? "the provider has no such parameter" : "config.providers does not list the provider"));
  }

  ProvidedText value_of(const ConfigProvider& provider, const ProviderReference& reference) {
    ProvidedText value = provider.kind == ProviderKind::kEnvironment
                             ? value_from_environment(provider, reference, environment_)
                             : value_from_path(provider, reference);
    if (!value) return value;
    resolved_bytes_ += value->size();
    if (resolved_bytes_ > kMaxResolvedBytes) return fail("the values of all references are larger than 16 MiB");
    return value;
  }

  // A resolved value is not scanned for further references.
  void resolve(Setting& setting, bool is_used) {
    std::string resolved;
    std::set<std::string_view> used;
    std::vector<RereadableValue::FilePart> file_parts;
    bool has_unlisted = false;
    std::string_view rest = setting.value;
    while (std::optional<ProviderReference> reference = next_reference(rest)) {
      auto start = static_cast<size_t>(reference->text.data() - rest.data());
      resolved += rest.substr(0, start);
      rest.remove_prefix(start + reference->text.size());
      auto provider = providers_.find(reference->provider);
      if (provider == providers_.end()) {
        resolved += reference->text;
        has_unlisted = true;
        continue;
      }
      ProvidedText value = value_of(provider->second, *reference);
      if (!value) {
        // Apache Kafka keeps such a reference as text. For a password, that text would become the password.
        (is_used ? findings_.errors : findings_.notices)
            .push_back(fmt::format("{}: {}: {}: {}", setting.place, setting.key, reference->text, value.error()));
        return;
      }
      if (value->empty())
        findings_.notices.push_back(fmt::format("{}: {}: {} is empty", setting.place, setting.key, reference->text));
      if (provider->second.kind != ProviderKind::kEnvironment)
        file_parts.push_back({provider->second, std::string(reference->text), resolved.size(), value->size()});
      resolved += *value;
      used.insert(provider->first);
    }
    if (has_unlisted) {
      findings_.notices.push_back(
          fmt::format("{}: {} refers to a provider that config.providers does not list, so the reference stays as text",
                      setting.place, setting.key));
    }
    if (used.empty()) return;
    resolved += rest;
    setting.value = trimmed(resolved);
    setting.place += fmt::format("{}{})", kProviderMark, fmt::join(used, ", "));
    if (file_parts.empty()) return;
    auto source = std::make_shared<RereadableValue>(setting.key, std::move(resolved), std::move(file_parts));
    setting.reader = [source] { return source->read(); };
  }

  Settings& settings_;
  const std::vector<std::string>& environment_;
  ConfigFindings& findings_;
  std::map<std::string, ConfigProvider, std::less<>> providers_;
  std::set<std::string> used_keys_;
  size_t resolved_bytes_ = 0;
};

}  // namespace

bool is_provider_key(std::string_view key) {
  return key.starts_with("config.providers.") && (key.ends_with(".class") || key.contains(".param."));
}

bool resolve_providers(Settings& settings, const std::vector<std::string>& environment, ConfigFindings& findings) {
  return ProviderResolver(settings, environment, findings).run(false);
}

bool resolve_client_providers(Settings& settings, const std::vector<std::string>& environment,
                              ConfigFindings& findings) {
  return ProviderResolver(settings, environment, findings).run(true);
}

}  // namespace pelton::broker
