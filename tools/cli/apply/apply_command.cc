#include "tools/cli/apply/apply_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ranges>
#include <string>
#include <thread>
#include <vector>

#include "tools/cli/apply/apply_plan.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/base/text_file.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

// Another client may have made the change, or the broker's metadata may lag behind the controller's.
bool may_be_outdated(const Error& error) {
  return error.code() == ErrorCode::kTopicAlreadyExists || error.code() == ErrorCode::kInvalidPartitions;
}

bool is_caused_by_file(const Error& error) {
  using enum ErrorCode;
  constexpr ErrorCode kCodes[] = {kInvalidTopic,   kInvalidPartitions, kInvalidConfig,
                                  kInvalidRequest, kPolicyViolation,   kInvalidArgument};
  return std::ranges::count(kCodes, error.code()) > 0;
}

// One run of the command. Each attempt starts with a new plan, so no change is repeated.
class ApplyRun {
 public:
  explicit ApplyRun(Arguments& arguments)
      : arguments_(arguments),
        path_(arguments.required_text("--file")),
        deadline_(Clock::now() + std::chrono::seconds(arguments.number("--wait", 0, INT32_MAX).value_or(0))) {}

  Error run() {
    arguments_.exclusive({"--check", "--dry-run"});
    const bool form_only = arguments_.has("--form-only");
    if (form_only && !arguments_.has("--check")) arguments_.fail("--form-only needs --check");
    if (arguments_.error()) return arguments_.error();
    const auto text = read_text_file(path_);
    if (!text) return text.error();
    FileFindings findings;
    const Declarations declared = parse_declarations(*text, findings);
    LineMessages& errors = findings.errors;
    if (form_only && errors.empty()) return {};
    errors.merge(findings.invalid_numbers);
    report_warnings(findings.warnings);
    if (!errors.empty()) return report_errors(errors, kBadFile);
    if (arguments_.has("--check")) return {};

    Clients clients(arguments_);
    auto admin = clients.admin();
    while (!admin && waits_for({{0, admin.error()}})) admin = clients.admin();
    if (!admin) return admin.error();
    ApplyPlan plan;
    do {
      plan = plan_declarations(*admin, declared, arguments_.has("--create-only"));
      if (!plan.rejections.empty()) continue;
      Error error = execute(*admin, plan);
      if (plan.rejections.empty()) return error;
    } while (waits_for(plan.rejections));
    for (const auto& [line, error] : plan.rejections) errors.emplace(line, error.message());
    const bool is_bad =
        !has_sent_ && std::ranges::any_of(plan.rejections, is_caused_by_file, &ApplyPlan::Rejection::error);
    return report_errors(errors, is_bad ? kBadFile : ErrorCode::kAborted);
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Rejections = std::vector<ApplyPlan::Rejection>;

  // Adds a step that fails to the plan's rejections.
  Error execute(client::Admin& admin, ApplyPlan& plan) {
    report_warnings(plan.warnings);
    const std::string count = count_text(plan.change_count, "change");
    if (plan.steps.empty()) return plan.changes.print_done(arguments_, "There are no changes to apply.");
    if (arguments_.has("--dry-run")) return plan.changes.print(arguments_, fmt::format("Would apply {}.", count));
    if (Error error = confirm(arguments_, fmt::format("The plan has {}.", count), plan.changes.text())) {
      return has_sent_ ? Error(error.code(), "only a part of the file was applied") : error;
    }
    has_sent_ = true;
    for (const ApplyPlan::Step& step : plan.steps) {
      const Error error = step.send(admin);
      if (error) plan.rejections.push_back({step.line, error});
      if (error && !may_be_outdated(error)) break;
    }
    return plan.rejections.empty() ? plan.changes.print_done(arguments_, fmt::format("Applied {}.", count)) : Error();
  }

  // Pauses and returns true if another attempt may overcome all of the rejections.
  bool waits_for(const Rejections& rejections) {
    auto is_temporary = [&](const Error& error) {
      if (may_be_outdated(error)) return outdated_plans_left_ > 0;
      const bool lacks_brokers = has_code(error, proto::ErrorCode::kInvalidReplicationFactor);
      return (error.retriable() || lacks_brokers) && Clock::now() < deadline_;
    };
    if (!std::ranges::all_of(rejections, is_temporary, &ApplyPlan::Rejection::error)) return false;
    if (std::ranges::any_of(rejections, may_be_outdated, &ApplyPlan::Rejection::error)) --outdated_plans_left_;
    const Error& reason = rejections.front().error;
    if (reason.code() != last_reason_) report("will try again: " + reason.message());
    last_reason_ = reason.code();
    std::this_thread::sleep_for(std::chrono::seconds(1));
    return true;
  }

  void report_warnings(const LineMessages& warnings) const {
    for (const auto& [line, message] : warnings) report(fmt::format("{}:{}: warning: {}", path_, line, message));
  }

  [[nodiscard]] Error report_errors(const LineMessages& errors, ErrorCode code) const {
    constexpr int kMaxShown = 50;
    for (const auto& [line, message] : errors | std::views::take(kMaxShown)) {
      report(fmt::format("{}:{}: {}", path_, line, message));
    }
    const char* outcome = has_sent_
                              ? "a part of the plan may have been applied; remove the cause and repeat the command"
                              : "nothing was changed";
    return {code, fmt::format("{}; {}", count_text(errors.size(), "error"), outcome)};
  }

  Arguments& arguments_;
  std::string path_;
  Clock::time_point deadline_;
  int outdated_plans_left_ = 5;
  ErrorCode last_reason_ = ErrorCode::kNone;
  bool has_sent_ = false;
};

}  // namespace

Command apply_command() {
  return {
      .name = "apply",
      .summary = "Create and update the topics, settings, ACLs and quotas in a file.",
      .positional = "--file",
      .options =
          {
              {"--file", "FILE", "A YAML or JSON file, or Strimzi's KafkaTopics. /dev/stdin reads standard input."},
              kYesOption,
              {"--dry-run", "", "Only validate the changes and show the plan."},
              {"--check", "", "Only check the form of the file and its numbers, without a broker."},
              {"--form-only", "", "With --check, tolerate invalid numbers in settings, and omit warnings."},
              {"--create-only", "", "Leave existing topics, and values that are set, as they are."},
              {"--wait", "SECONDS", "Keep trying for this long while the cluster is down or has too few brokers."},
              {"--json", "", "Print each change as a JSON object on one line."},
          },
      .notes =
          "The command shows its plan first and removes nothing. All sections of the file are optional:\n\n"
          "  topics:\n"
          "    - {name: orders, partitions: 6, replicationFactor: 3, config: {retention.ms: 86400000}}\n"
          "  groups:\n"
          "    - {name: jobs, config: {share.auto.offset.reset: earliest}}\n"
          "  brokerDefaults: {min.insync.replicas: 2}\n"
          "  acls:\n"
          "    - {principal: \"User:alice\", topic: orders, operations: [Read, Write]}\n"
          "  quotas:\n"
          "    - {user: alice, config: {producer_byte_rate: 1048576}}\n\n"
          "A new denial that probably matches nothing fails, unless its entry has 'force: true'.",
      .run = [](Arguments& arguments) { return ApplyRun(arguments).run(); },
  };
}

}  // namespace pelton::cli
