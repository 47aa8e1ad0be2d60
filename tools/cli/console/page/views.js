// The views of the cluster, its topics and its groups. Each returns elements, or objects with `node` and stop().

import { button, createTopic, produceRecord, resetOffsets } from "./forms.js";
import { loadView } from "./load.js";
import { RecordBrowser } from "./records.js";
import { request } from "./request.js";
import { repeat } from "./status/api.js";
import { badge, element, link, muted, tile, update, visible, withDetail } from "./status/dom.js";
import { UNKNOWN, bytes, count, duration, ranges, rate } from "./status/format.js";
import { name, number, table, text } from "./tables.js";

const HEALTH_TONES = { healthy: "ok", "under-replicated": "warning" };
const STATE_TONES = { Stable: "ok", Empty: "" };
const CONTROLLER_TONES = { active: "ok", down: "error" };
const OFFLINE_NOTE = "partitions are offline";

const sorted = (title, field, format) => ({ ...number(title, field, format), sort: field });
const health = (item) => badge(item.health, HEALTH_TONES[item.health] ?? "error");
const state = (group) => badge(group.state || UNKNOWN, STATE_TONES[group.state] ?? "warning");
const topicLink = (topic) => link(visible(topic), "topics", { name: topic });
const heading = (title, action) => element("div", { class: "heading" }, element("h1", {}, visible(title)), action);
// A view reveals this button once it knows that its topic or group exists.
const hiddenAction = (label, action) => Object.assign(button(label, action, "primary"), { hidden: true });

const REPLICATION_COLUMNS = [
  { title: "Health", cell: health },
  { title: "Leader", cell: (item) => item.leader ?? UNKNOWN },
  { title: "Replicas", cell: (item) => item.replicas.join(", ") },
  { title: "In sync", cell: (item) => item.isr.join(", ") || UNKNOWN },
];

const URGENT_MS = 3_600_000;

function expiry({ lag, expires_in_ms: ms }) {
  if (ms === null || lag <= 0) return UNKNOWN;
  if (ms === -1) return "never";
  return ms < URGENT_MS ? badge(ms === 0 ? "due" : duration(ms), "warning") : duration(ms);
}

const lost = (item) => (item.lost > 0 ? badge(count(item.lost), "error") : count(item.lost));
const BACKLOG_COLUMNS = [
  sorted("Lag", "lag"),
  { title: "Lost", class: "number", cell: lost, sort: "lost" },
  sorted("Age", "age_ms", duration),
  { title: "Expires in", class: "number", cell: expiry, sort: "expires_in_ms" },
];

const totals = element("div", { class: "tiles" });

function controllersTile(overview) {
  if (overview.no_active_controller) return tile("Controllers up", UNKNOWN, "none is active");
  if (overview.controllers === 0) return tile("Controllers up", UNKNOWN, null);
  const majority = Math.floor(overview.controllers / 2) + 1;
  return tile("Controllers up", count(overview.controllers_up), `of ${overview.controllers}, ${majority} needed`);
}

export function showTotals(overview) {
  const offline = overview.health.offline > 0 ? OFFLINE_NOTE : null;
  update(
    totals,
    tile("Brokers up", count(overview.brokers_up), `of ${overview.brokers}`),
    controllersTile(overview),
    tile("Topics", count(overview.topics), "with internal", "topics"),
    tile("Partitions", count(overview.partitions), `${count(overview.health.healthy)} healthy`),
    tile("Size", bytes(overview.bytes), offline ?? "of one replica"),
    tile("Rate", rate(overview.rate), offline ?? "records written"),
  );
}

function controllerTable() {
  const empty = "The cluster has no KRaft quorum, or you lack Describe on the cluster.";
  return table("Controllers", "controllers", { empty }, [
    name("Controller", (controller) => `Controller ${controller.id}`),
    { title: "State", cell: (controller) => badge(controller.state, CONTROLLER_TONES[controller.state]) },
    text("Address", "address"),
    number("Lag", "lag"),
  ]);
}

function unhealthyTable() {
  return table("Unhealthy partitions", "unhealthy", { filter: "Filter by topic", empty: "There are none." }, [
    name("Topic", ({ topic }) => link(visible(topic), "topics", { name: topic, tab: "Partitions" })),
    number("Partition", "partition"),
    ...REPLICATION_COLUMNS,
  ]);
}

function clusterView() {
  const columns = [
    name("Broker", (broker) => `Broker ${broker.id}`),
    { title: "State", cell: (broker) => (broker.up ? badge("up", "ok") : badge("down", "error")) },
    text("Address", "address"),
    text("Rack", "rack"),
    number("Leaders", "leaders"),
    number("Replicas", "replicas"),
    number("Size", "bytes", bytes),
  ];
  const brokers = table("Brokers", "brokers", { empty: "No broker is registered." }, columns);
  return [totals, brokers, controllerTable(), unhealthyTable()];
}

function topicsView(writable) {
  const toggle = { name: "internal", label: "Include internal" };
  const topics = table("Topics", "topics", { toggle, filter: "Filter by name", empty: "There are no topics." }, [
    name("Name", (topic) => topicLink(topic.name), "name"),
    { title: "Health", cell: health, sort: "health" },
    number("Partitions", "partitions"),
    number("Replicas", "replicas"),
    sorted("Records", "records"),
    sorted("Rate", "rate", rate),
    sorted("Size", "bytes", bytes),
  ]);
  if (writable) topics.node.querySelector(".toolbar").append(button("Create topic", createTopic, "primary"));
  return [topics];
}

function groupTable(topic = null) {
  const problem = (group) => group.problem || (group.lag > 0 && group.age_ms === null ? group.times_problem : "");
  const groupName = (group) =>
    withDetail(link(visible(group.name), "groups", { name: group.name }), problem(group) && visible(problem(group)));
  const empty = topic ? "No group reads this topic." : "There are no groups.";
  return table("Groups", "groups", { parameters: { topic }, filter: "Filter by name", empty }, [
    name("Name", groupName, "name"),
    { title: "State", cell: state },
    { title: "Type", cell: (group) => group.type || "classic" },
    number("Members", "members"),
    ...BACKLOG_COLUMNS,
  ]);
}

function partitionTable(topic) {
  return table("Partitions", "partitions", { parameters: { topic }, empty: "The topic has no partitions." }, [
    name("Partition", ({ partition }) => link(`Partition ${partition}`, "topics", { name: topic, partition }), "name"),
    ...REPLICATION_COLUMNS,
    number("Start offset", "start"),
    number("End offset", "end"),
    sorted("Size", "bytes", bytes),
  ]);
}

function configTable(topic) {
  const value = (entry) => (entry.value === null ? muted(UNKNOWN) : element("code", {}, visible(entry.value)));
  return table("Configuration", "config", { parameters: { topic }, filter: "Filter by key", empty: "No key is set." }, [
    name("Key", (entry) => visible(entry.name)),
    { title: "Value", class: "wraps", cell: value },
    { title: "Source", cell: (entry) => badge(entry.source, entry.source === "topic" ? "ok" : "") },
  ]);
}

function topicSummary(topic, action) {
  const node = element("div", { class: "tiles" });
  function show(summary) {
    action.hidden &&= !summary.name;
    const offline = summary.health === "offline" ? OFFLINE_NOTE : null;
    update(
      node,
      tile("Health", summary.health ?? UNKNOWN, null),
      tile("Partitions", count(summary.partitions), null),
      tile("Replicas", count(summary.replicas), null),
      tile("Records", count(summary.records), offline),
      tile("Rate", rate(summary.rate), offline),
      tile("Size", bytes(summary.bytes), offline),
    );
  }
  show({});
  // The tab below the summary reports the errors.
  return { node, stop: repeat(() => request("partitions", { topic, limit: 1 }).then(show, () => show({})), 2000) };
}

const TOPIC_TABS = new Map([
  ["Records", (topic, query) => new RecordBrowser(topic, query)],
  ["Partitions", partitionTable],
  ["Groups", groupTable],
  ["Configuration", configTable],
]);

function topicView(query, writable) {
  const topic = query.get("name");
  const current = TOPIC_TABS.has(query.get("tab")) ? query.get("tab") : "Records";
  const tabs = [...TOPIC_TABS.keys()].map((tab) =>
    Object.assign(link(tab, "topics", { name: topic, tab }), { ariaCurrent: tab === current ? "page" : null }),
  );
  const content = TOPIC_TABS.get(current)(topic, query);
  const produce = hiddenAction("Produce a record", () => produceRecord(topic, () => content.search?.()));
  const summary = topicSummary(topic, produce);
  return [heading(topic, writable ? produce : null), summary, element("nav", {}, ...tabs), content];
}

function assignment(member) {
  const topics = new Map(member.assignment.map(({ topic }) => [topic, []]));
  for (const { topic, partition } of member.assignment) topics.get(topic).push(partition);
  const line = ([topic, indexes]) => element("div", {}, topicLink(topic), ` ${ranges(indexes.sort((a, b) => a - b))}`);
  return topics.size > 0 ? element("div", {}, ...[...topics].map(line)) : muted("none");
}

function groupView(group, writable) {
  const summary = element("div", { class: "tiles" });
  let firstTopic = "";
  const reset = hiddenAction("Reset offsets", () => resetOffsets(group, firstTopic));
  function onPage(page) {
    reset.hidden = false;
    firstTopic = page.items[0]?.topic ?? "";
    const note = (value, meaning) => (value === null && page.times_problem ? visible(page.times_problem) : meaning);
    update(
      summary,
      tile("State", page.state, `${page.type || "classic"} group`),
      tile("Members", count(page.members), "in the group"),
      tile("Lag", count(page.lag), "offsets unread"),
      tile("Lost", lost(page), "offsets deleted unread"),
      tile("Age", duration(page.age_ms), note(page.age_ms, "of the oldest unread record")),
      tile("Expires in", expiry(page), note(page.expires_in_ms, "until retention takes it")),
    );
  }
  const nextRecord = ({ topic, partition, committed: offset }) =>
    offset === null ? UNKNOWN : link(count(offset), "topics", { name: topic, partition, from: "offset", offset });
  const parameters = { group };
  return [
    heading(group, writable ? reset : null),
    summary,
    table("Members", "members", { parameters, empty: "The group has no members." }, [
      name("Client", (member) => withDetail(visible(member.client_id), visible(member.id))),
      text("Host", "host"),
      { title: "Assignment", class: "wide", cell: assignment },
    ]),
    table("Offsets", "offsets", { parameters, onPage, filter: "Filter by topic", empty: "The group has no offsets." }, [
      name("Topic", (item) => topicLink(item.topic), "name"),
      number("Partition", "partition"),
      { title: "Group offset", class: "number", cell: nextRecord },
      number("End offset", "end"),
      ...BACKLOG_COLUMNS,
    ]),
  ];
}

export const views = new Map([
  ["cluster", clusterView],
  ["load", loadView],
  ["topics", (query, writable) => (query.has("name") ? topicView(query, writable) : topicsView(writable))],
  ["groups", (query, writable) => (query.has("name") ? groupView(query.get("name"), writable) : [groupTable()])],
]);
