#include "tools/cli/apply/strimzi_topics.h"

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>

#include "broker/core/common/ascii.h"
#include "broker/core/metadata/well_known.h"

namespace pelton::cli {
namespace {

// Returns the annotation with which the operator would ignore the resource, or null.
const YamlNode* find_opt_out(const YamlNode& metadata) {
  const YamlNode* annotations = metadata.find("annotations");
  if (annotations == nullptr) return nullptr;
  const YamlNode* managed = annotations->find("strimzi.io/managed");
  if (managed != nullptr && managed->text == "false") return managed;
  const YamlNode* paused = annotations->find("strimzi.io/pause-reconciliation");
  return paused != nullptr && broker::equals_ignoring_case(paused->text, "true") ? paused : nullptr;
}

void read_kafka_topic(YamlFields& resource, FileFindings& findings, std::vector<DeclaredTopic>& topics) {
  const YamlNode metadata = resource.mapping("metadata");
  const YamlNode spec_node = resource.mapping("spec");
  resource.ignore("status");
  // The other members of the metadata concern only Kubernetes.
  YamlFields names(metadata, findings);
  YamlFields spec(spec_node, findings);
  DeclaredTopic topic = read_declared_topic(spec, "topicName", "replicas");
  if (spec_node.find("topicName") == nullptr) {
    topic.request.name = names.text("name");
    topic.line = names.line("name");
  }
  spec.finish();
  if (!resource.finish()) return;
  if (topic.request.name.empty()) return resource.fail({}, "a KafkaTopic needs metadata.name or spec.topicName");
  if (const YamlNode* annotation = find_opt_out(metadata)) {
    findings.warnings.emplace(annotation->line, fmt::format("topic '{}' is skipped; to apply it, remove {}",
                                                            topic.request.name, annotation->key));
    return;
  }
  if (is_created_by_brokers(topic.request.name) || topic.request.name == broker::kMetadataTopic) {
    findings.warnings.emplace(
        topic.line,
        fmt::format("topic '{}' is skipped, because the brokers manage internal topics", topic.request.name));
    return;
  }
  topics.push_back(std::move(topic));
}

void read_kubernetes_resource(const YamlNode& node, FileFindings& findings, std::vector<DeclaredTopic>& topics) {
  YamlFields resource(node, findings);
  resource.ignore_extensions();
  const std::string version = resource.text("apiVersion");
  const std::string kind = resource.text("kind");
  if (kind == "List" || kind == "KafkaTopicList") {
    resource.ignore("metadata");
    for (const YamlNode& item : resource.list("items")) read_kubernetes_resource(item, findings, topics);
    resource.finish();
  } else if (kind != "KafkaTopic") {
    resource.fail("kind", fmt::format("the kind must be KafkaTopic, not '{}'; remove other resources", kind));
  } else if (!version.starts_with("kafka.strimzi.io/")) {
    resource.fail("apiVersion", "only Strimzi's KafkaTopic is supported, whose apiVersion is kafka.strimzi.io/VERSION");
  } else {
    read_kafka_topic(resource, findings, topics);
  }
}

}  // namespace

bool is_kubernetes_resource(const YamlNode& document) { return document.find("kind") != nullptr; }

std::vector<DeclaredTopic> read_strimzi_topics(const YamlNode& document, FileFindings& findings) {
  std::vector<DeclaredTopic> topics;
  read_kubernetes_resource(document, findings, topics);
  return topics;
}

}  // namespace pelton::cli
