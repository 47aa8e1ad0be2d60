// The view of the cluster's load. Each bar repeats the numbers beside it, so screen readers skip the bars.

import { badge, element, link, muted, svgElement, visible } from "./status/dom.js";
import { UNKNOWN, byteRate, bytes } from "./status/format.js";
import { name, number, table, text } from "./tables.js";

const NOTE =
  "Rates are estimates from a short sample of the leaders' log sizes and offsets. A broker's size is an estimate " +
  "that counts each partition with its largest replica. Used and free space describe the whole file system.";

// Draws the values one after the other, as shares of `scale`.
function bar(scale, ...values) {
  let start = 0;
  const parts = values.map((value, index) => {
    const width = scale > 0 ? (100 * value) / scale : 0;
    const part = svgElement("rect", { class: `series-${index}`, x: `${start}%`, width: `${width}%`, height: "100%" });
    start += width;
    return part;
  });
  return svgElement("svg", { class: "share", "aria-hidden": "true" }, ...parts);
}

const picture = (title, cell) => ({ title, class: "wide picture", cell });

function trafficTable() {
  const series = (label, index) => element("span", { class: `series-${index}` }, label);
  const traffic = table("Write traffic", "traffic", { empty: "No broker is registered." }, [
    name("Broker", (broker) => `Broker ${broker.id}`),
    picture("Compared with the busiest", (broker) =>
      broker.up
        ? bar(broker.scale, broker.leader_bytes_per_second, broker.follower_bytes_per_second)
        : badge("down", "error"),
    ),
    number("As leader", "leader_bytes_per_second", byteRate),
    number("As follower", "follower_bytes_per_second", byteRate),
    number("Leaders", "leaders"),
    number("Replicas", "replicas"),
    number("Size", "bytes", bytes),
  ]);
  const legend = element("div", { class: "legend" }, ...["as leader", "as follower"].map(series));
  traffic.node.querySelector(".toolbar").append(legend);
  return traffic;
}

function diskTable() {
  const capacity = (disk) => disk.used_bytes + disk.free_bytes;
  const percent = (disk) => `${Math.round((100 * disk.used_bytes) / capacity(disk))}%`;
  const missing = (disk) => (disk.online ? muted("unknown") : badge("offline", "error"));
  return table("Disks", "disks", { empty: "No broker has reported its disks." }, [
    name("Broker", (disk) => `Broker ${disk.broker}`),
    picture("Usage", (disk) => (disk.used_bytes === null ? missing(disk) : bar(capacity(disk), disk.used_bytes))),
    { title: "Full", class: "number", cell: (disk) => (disk.used_bytes === null ? UNKNOWN : percent(disk)) },
    number("Used", "used_bytes", bytes),
    number("Free", "free_bytes", bytes),
    text("Directory", "path"),
  ]);
}

function rankingTable(order, field, empty) {
  const partitionLink = ({ topic, partition }) =>
    link(`${visible(topic)}-${partition}`, "topics", { name: topic, partition });
  const columns = [
    name("Partition", partitionLink),
    picture(`Compared with the ${order}`, (item) => bar(item.scale, item[field])),
    number("Writes", "bytes_per_second", byteRate),
    number("Size", "bytes", bytes),
    { title: "Leader", cell: (item) => (item.leader < 0 ? UNKNOWN : item.leader) },
    { title: "Replicas", cell: (item) => item.replicas.join(", ") },
  ];
  return table(`The ${order} partitions`, order, { empty }, columns);
}

export function loadView() {
  return [
    trafficTable(),
    diskTable(),
    rankingTable("busiest", "bytes_per_second", "No partition was written to during the sample."),
    rankingTable("largest", "bytes", "All partitions are empty."),
    element("p", { class: "muted" }, NOTE),
  ];
}
