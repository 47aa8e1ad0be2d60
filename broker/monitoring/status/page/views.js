// The sections of the page. Each function receives the parameters of the address and whether the broker is in a
// cluster. It returns the section's parts: nodes, or tables that must be stopped when the section closes.

import { badge, element, link, muted, update, visible, withDetail } from "./dom.js";
import * as format from "./format.js";
import { Table } from "./table.js";

const SEND_PATHS = { plaintext: "Plaintext", kernel_tls: "Kernel TLS", user_space_tls: "User-space TLS" };
const TONES = {
  online: "ok",
  unopened: "warning",
  offline: "error",
  remote: "",
  full: "error",
  active: "ok",
  fenced: "error",
  Stable: "ok",
  Empty: "",
};

const stateBadge = (state) => badge(state.replace("_", " "), TONES[state] ?? "warning");
const text = (value) => (value === null ? muted(format.UNKNOWN) : visible(value));
const join = (...parts) => element("span", { class: "joined" }, ...parts);
const topicLink = (name) => link(visible(name), "topics", { topic: name });
const column = (title, cell, style = "") => ({ title, cell, class: style });
const number = (title, field, show = format.count) => column(title, (item) => show(item[field]), "number");

function breadcrumb(view, title, name) {
  return element("h1", {}, link(title, view), muted(" / "), name);
}

function retention(topic) {
  const limits = [];
  if (topic.cleanup_policy.includes("compact")) limits.push("compacted");
  if (topic.cleanup_policy.includes("delete")) {
    if (topic.retention_ms >= 0) limits.push(format.duration(topic.retention_ms));
    if (topic.retention_bytes >= 0) limits.push(format.bytes(topic.retention_bytes));
  }
  return limits.join(", ") || "unlimited";
}

function sizes(item) {
  if (item.offline_partitions > 0) return format.UNKNOWN;
  if (item.remote_bytes === null) return format.bytes(item.size_bytes);
  const parts = [`${format.bytes(item.size_bytes)} local`, `${format.bytes(item.remote_bytes)} remote`];
  if (item.upload_lag_bytes > 0) parts.push(`${format.bytes(item.upload_lag_bytes)} to upload`);
  return element("div", {}, ...parts.map((part) => element("div", {}, part)));
}

const remoteError = (partition) => partition.remote_error && visible(partition.remote_error);

function topicName(topic) {
  const { leaderless_partitions: leaderless, under_replicated_partitions: underReplicated } = topic;
  return join(
    topicLink(topic.name),
    topic.internal ? badge("internal") : null,
    topic.offline_partitions > 0 ? badge(`${topic.offline_partitions} offline`, "error") : null,
    topic.unopened_partitions > 0 ? badge(`${topic.unopened_partitions} unopened`, "warning") : null,
    leaderless > 0 ? badge(`${leaderless} without a leader`, "error") : null,
    underReplicated > 0 ? badge(`${underReplicated} under-replicated`, "warning") : null,
  );
}

function topicsTable(inCluster) {
  return new Table({
    title: inCluster ? "Topics, with size and rates on this broker" : "Topics",
    route: "topics",
    filter: "Filter by name",
    toggle: { name: "internal", label: "Internal topics" },
    empty: "There are no topics yet.",
    columns: [
      column("Name", topicName, "name"),
      column("Retention", retention),
      number("Partitions", "partitions"),
      column("Size", sizes, "number"),
      column("Records in", (_, rateOf) => format.rate(rateOf("records_in")), "number"),
      column("In", (_, rateOf) => format.byteRate(rateOf("bytes_in")), "number"),
      column("Out", (_, rateOf) => format.byteRate(rateOf("bytes_out")), "number"),
    ],
  });
}

// Only the leader knows the lag. This is that of its slowest follower.
function replicaLag(partition) {
  const lags = partition.followers.map((follower) => follower.lag_records);
  return format.count(lags.length === 0 || lags.includes(null) ? null : Math.max(...lags));
}

function inSync(partition) {
  const ids = partition.isr.join(", ") || "none";
  if (partition.isr.length === partition.replicas.length) return ids;
  return badge(ids, partition.under_min_isr ? "error" : "warning");
}

const REPLICATION_COLUMNS = [
  column("Leader", (item) => (item.leader === null ? badge("none", "error") : String(item.leader))),
  column("Replicas", (item) => item.replicas.join(", ")),
  column("In sync", inSync),
  column("Replica lag", replicaLag, "number"),
];

function brokersTable() {
  const address = ({ name, host, port }) => element("div", {}, visible(`${name}://${host}:${port}`));
  const lag = (item) => withDetail(format.count(item.lag_records), item.lag_ms >= 1000 && format.duration(item.lag_ms));
  return new Table({
    title: "Brokers",
    route: "brokers",
    empty: "This broker has not joined a cluster.",
    columns: [
      column("Broker", (item) => join(String(item.id), item.self ? badge("this broker") : null)),
      column("State", (item) => stateBadge(item.state)),
      column("Rack", (item) => text(item.rack), "wraps"),
      column("Listeners", (item) => element("div", {}, ...item.listeners.map(address)), "wide"),
      number("Leader of", "leaders"),
      number("Replicas", "replicas"),
      number("Out of sync", "out_of_sync_replicas"),
      column("Lag behind this broker", lag, "number"),
    ],
  });
}

function underReplicatedTable() {
  return new Table({
    title: "Unhealthy partitions",
    route: "under_replicated",
    parameters: { leaderless_first: true },
    empty: "Every partition has a leader, and its replicas are in sync.",
    columns: [
      column("Topic", (item) => topicLink(item.topic), "name"),
      column("Partition", (item) => String(item.partition)),
      ...REPLICATION_COLUMNS,
    ],
  });
}

function partitionsTable(topic, inCluster) {
  return new Table({
    title: "Partitions",
    route: "partitions",
    parameters: { topic },
    empty: "The topic has no partitions.",
    columns: [
      column("Partition", (item) => String(item.partition)),
      ...(inCluster ? REPLICATION_COLUMNS : []),
      column("State", (item) => stateBadge(item.state)),
      number("Shard", "shard"),
      number("Log start", "log_start_offset"),
      number("Last stable", "last_stable_offset"),
      number("High watermark", "high_watermark"),
      column("Size", sizes, "number"),
      column("Directory", (item) => withDetail(text(item.directory), remoteError(item)), "wide"),
    ],
  });
}

function groupLag(group) {
  const isLowerBound = group.lag !== null && group.partitions_with_unknown_lag > 0;
  return (isLowerBound ? "≥ " : "") + format.count(group.lag);
}

// The link to a share group names its type, because the group's page has other columns.
function groupLink({ id, key, type }) {
  return link(visible(id), "groups", type === "share" ? { key, type } : { key });
}

function groupsTable(inCluster) {
  return new Table({
    title: inCluster ? "Groups that this broker coordinates" : "Groups",
    route: "groups",
    filter: "Filter by id",
    empty: "There are no groups yet.",
    columns: [
      column("Group", groupLink, "name"),
      column("State", (group) => stateBadge(group.state)),
      column("Protocol", (group) => group.type),
      number("Members", "members"),
      column("Lag", groupLag, "number"),
    ],
  });
}

function assignment(member) {
  if (member.assigned_partitions === null) return muted("not decoded");
  if (member.assigned_partitions === 0) return muted("none");
  const listed = member.assignment.reduce((total, each) => total + each.partitions.length, 0);
  const more = member.assigned_partitions - listed;
  const lines = member.assignment.map((each) =>
    element("div", {}, topicLink(each.topic), ` ${format.ranges(each.partitions)}`),
  );
  return element("div", {}, ...lines, more > 0 ? muted(`and ${format.count(more)} more`) : null);
}

function offsetsTable(key, title, empty, columns) {
  return new Table({
    title,
    route: "offsets",
    parameters: { key },
    empty,
    columns: [
      column("Topic", (item) => topicLink(item.topic), "name"),
      number("Partition", "partition"),
      ...columns,
      number("High watermark", "high_watermark"),
      number("Lag", "lag"),
    ],
  });
}

function groupParts(key, type) {
  const name = element("span");
  const members = new Table({
    title: "Members",
    route: "members",
    parameters: { key },
    empty: "The group has no members.",
    onPage: (page) => update(name, join(element("span", {}, visible(page.group)), stateBadge(page.state))),
    columns: [
      column("Member", (item) => withDetail(visible(item.client_id), visible(item.id)), "name"),
      column("Host", (item) => visible(item.client_host.replace(/^\//, ""))),
      column("Instance id", (item) => text(item.instance_id), "wraps"),
      column("Assignment", assignment, "wide"),
    ],
  });
  const offsets =
    type === "share"
      ? offsetsTable(key, "Share partitions", "The group has no share partitions.", [
          number("Start offset", "start_offset"),
          number("Finished above it", "delivery_complete_count"),
        ])
      : offsetsTable(key, "Committed offsets", "The group has not committed any offsets.", [
          number("Committed", "committed_offset"),
        ]);
  return [breadcrumb("groups", "Groups", name), members, offsets];
}

function connectionsTable() {
  const principal = (item) => (item.principal === null ? muted("not authenticated yet") : visible(item.principal));
  const sendPath = (item) => badge(SEND_PATHS[item.send_path], item.tls_protocol ? "ok" : "");
  const software = (item) => item.software_name && visible(`${item.software_name} ${item.software_version ?? ""}`);
  const age = (item) => withDetail(format.duration(item.age_ms), `idle ${format.duration(item.idle_ms)}`);
  const counter = (title, field, showTotal, showRate) => ({
    ...column(title, (item) => withDetail(showRate(item[`${field}_per_second`]), showTotal(item[field])), "number"),
    sort: `${field}_per_second`,
  });
  return new Table({
    title: "Connections",
    route: "connections",
    parameters: { sort: "requests_per_second" },
    filter: "Filter by client, principal or address",
    empty: "No client is connected.",
    columns: [
      column("Client", (item) => withDetail(withDetail(text(item.client_id), item.address), software(item)), "name"),
      column("Principal", (item) => withDetail(principal(item), item.sasl_mechanism), "wraps"),
      column("Listener", (item) => withDetail(item.listener, `shard ${item.shard}`)),
      column("Send path", (item) => withDetail(sendPath(item), item.tls_protocol)),
      counter("Requests", "requests", format.count, format.rate),
      counter("Received", "bytes_in", format.bytes, format.byteRate),
      counter("Sent", "bytes_out", format.bytes, format.byteRate),
      column("Age", age, "number"),
    ],
  });
}

const micros = (us) => format.latency(us * 1000);
const words = (name) => name.replaceAll("_", " ");
const timeAndShard = (item) => withDetail(new Date(item.time_ms).toLocaleString(), `shard ${item.shard}`);

// Lists the durations that are not zero. Each name is that of a field without its unit.
function durations(item, names) {
  const shown = names.filter((name) => item[`${name}_us`] > 0);
  return shown.map((name) => `${words(name)} ${micros(item[`${name}_us`])}`).join(", ");
}

// These explain the values of `waited_for`.
const WAITS = {
  disk: "It waited for a write, a sync or a read. Check the disk's load and rate limit.",
  follower: "It waited for the replica on that broker. Check that broker's delays and the network.",
  quota: "The client has exceeded its quota.",
  memory: "It waited for buffers or request memory, which other requests held.",
  event_loop: "The thread of its connection was busy or did not run. Look for a stall at that time.",
  shard: "The thread of that shard was busy or did not run. Look for a stall at that time.",
  object_store: "It waited for a download from tiered storage.",
  worker: "It waited for a thread that checks or compresses batches, or encodes large responses.",
  coordinator: "It waited for a group, share or transaction coordinator.",
  controller: "It waited for the cluster's controller.",
  earlier_request: "It waited behind a slow request on the same connection.",
  client: "The client or the network was slow to take the response.",
  other: "The broker does not track this wait. The parts show when it happened.",
};

// These explain the values of a stall's `cause`.
const STALL_CAUSES = {
  computing: "The broker was busy with one piece of work, which this row names.",
  asleep_in_kernel: "A system call, a page fault or a pause blocked the thread. Check the disk, swap and steal time.",
  paused: "The process was stopped, or its virtual machine did not run. Check steal time, migrations and snapshots.",
  no_core: "Another thread had the CPU core, or the CPU quota was used up. Give the broker its own cores or more quota.",
  off_cpu: "The thread did not run, and the kernel does not report why. Check the machine's CPU load and the disk.",
};

function slowRequestCells(item) {
  const stages = ["unread", "queue", "local", "remote", "response_queue", "response_send", "intended", "frozen"];
  const partition = item.topic && visible(item.topic + (item.partition === null ? "" : `-${item.partition}`));
  const cause = `${words(item.waited_for)} ${item.follower ?? item.other_shard ?? ""}`.trim();
  return {
    delay: withDetail(`Slow ${item.api}`, partition),
    client: withDetail(withDetail(text(item.client_id), item.client_address), text(item.principal)),
    duration: micros(item.counted_us),
    cause: withDetail(`${cause}, ${micros(item.waited_us)}`, WAITS[item.waited_for]),
    parts: durations(item, stages),
  };
}

function stallCells(item) {
  return {
    delay: withDetail("Event loop stall", item.work),
    client: withDetail(text(item.client_id), item.api),
    duration: micros(item.duration_us),
    cause: withDetail(words(item.cause), STALL_CAUSES[item.cause]),
    parts: durations(item, ["cpu", "asleep", "no_core"]),
  };
}

function omittedDelays({ omitted }) {
  if (omitted === 0) return "The list has every delay since the broker started.";
  return (
    `The list omits ${format.count(omitted)} of the delays since the broker started. Of slow requests and of stalls, ` +
    "each shard keeps the latest 50, and for an hour the 5 longest of every 10 minutes."
  );
}

function delaysParts() {
  const meaning = "A shard is one of the broker's threads. While its event loop stalls, all of its clients wait.";
  const note = element("p", { class: "note" });
  const cell = (name) => (item) => (item.event === "loop_stall" ? stallCells : slowRequestCells)(item)[name];
  const table = new Table({
    title: "Slow requests and stalls",
    route: "delays",
    parameters: { sort: "duration" },
    onPage: (page) => update(note, document.createTextNode(`${meaning} ${omittedDelays(page)}`)),
    empty: "No request has taken longer than pelton.slow.request.ms, and no event loop has stalled.",
    columns: [
      column("Delay", cell("delay"), "name"),
      { ...column("Time", timeAndShard), sort: "time" },
      column("Client", cell("client"), "wraps"),
      { ...column("Duration", cell("duration"), "number"), sort: "duration" },
      column("Cause", cell("cause"), "wide"),
      column("Parts", cell("parts"), "wraps"),
    ],
  });
  return [note, table];
}

function usage(disk) {
  if (!disk.total_bytes) return muted(format.UNKNOWN);
  const percent = Math.round(100 * (1 - disk.usable_bytes / disk.total_bytes));
  const meter = element("progress", { max: 100, value: percent, class: percent >= 90 ? "error" : "" });
  return join(meter, `${percent}%`);
}

function disksTable() {
  return new Table({
    title: "Log directories",
    route: "disks",
    empty: "There are no log directories.",
    columns: [
      column("Path", (disk) => join(visible(disk.path), disk.holds_metadata ? badge("metadata") : null), "name"),
      column("State", (disk) => stateBadge(disk.state)),
      number("Partitions", "partitions"),
      number("Logs", "log_bytes", format.bytes),
      number("Free", "usable_bytes", format.bytes),
      number("Capacity", "total_bytes", format.bytes),
      column("Disk usage", usage, "wide"),
      number("Verified %", "verified_percent"),
      number("Since last pass", "last_pass_age_ms", format.duration),
      number("Damaged", "damaged_partitions"),
    ],
  });
}

function configTable() {
  const key = (item) => join(element("code", {}, visible(item.key)), item.ignored ? badge("no effect") : null);
  const value = (item) => {
    if (item.hidden) return badge("hidden");
    return item.value === null ? muted("not set") : element("code", {}, visible(item.value));
  };
  return new Table({
    title: "Effective configuration",
    route: "config",
    filter: "Filter by key",
    toggle: { name: "defaults", label: "Include defaults" },
    empty: "Every setting has its default value.",
    columns: [
      column("Key", key, "name"),
      column("Value", value, "wide"),
      column("Origin", (item) => (item.default ? muted(item.origin) : visible(item.origin)), "wide"),
    ],
  });
}

export const views = new Map(
  Object.entries({
    cluster: () => [brokersTable(), underReplicatedTable()],
    topics: (parameters, inCluster) => {
      const topic = parameters.get("topic");
      if (topic === null) return [topicsTable(inCluster)];
      return [breadcrumb("topics", "Topics", visible(topic)), partitionsTable(topic, inCluster)];
    },
    groups: (parameters, inCluster) =>
      parameters.has("key") ? groupParts(parameters.get("key"), parameters.get("type")) : [groupsTable(inCluster)],
    connections: () => [connectionsTable()],
    delays: delaysParts,
    disks: () => [disksTable()],
    config: () => [configTable()],
  }),
);
