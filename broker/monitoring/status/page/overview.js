// The overview: figures and plots. The broker reports only counters, so the history exists in this browser tab alone.

import { Chart, MAX_WINDOW_MS } from "./chart.js";
import { element, tile, update } from "./dom.js";
import * as format from "./format.js";

// A longer time between two samples is shown as a gap.
const MAX_SAMPLE_GAP_MS = 10_000;

const sum = (counts) => counts.reduce((total, each) => total + each, 0);

// Interpolates inside the bucket that holds the quantile, as Prometheus does.
function quantile(bounds, counts, fraction) {
  let rank = sum(counts) * fraction;
  if (rank === 0) return null;
  for (const [bucket, upper] of bounds.entries()) {
    const lower = bounds[bucket - 1] ?? 0;
    if (rank <= counts[bucket]) return lower + ((upper - lower) * rank) / counts[bucket];
    rank -= counts[bucket];
  }
  return bounds.at(-1);
}

function pointBetween(before, now) {
  const seconds = (now.monotonic_ms - before.monotonic_ms) / 1000;
  const point = { cpu: (now.process.cpu_ms - before.process.cpu_ms) / 1000 / seconds };
  for (const key of ["bytes_in", "bytes_out", "records_in", "records_out"]) {
    point[key] = (now[key] - before[key]) / seconds;
  }
  for (const api of ["produce", "fetch"]) {
    const counts = now.latency[api].map((total, bucket) => total - before.latency[api][bucket]);
    point[`${api}_p50`] = quantile(now.latency.bounds_ns, counts, 0.5);
    point[`${api}_p99`] = quantile(now.latency.bounds_ns, counts, 0.99);
  }
  return point;
}

function clusterTiles(cluster) {
  const count = (label, value, detail) => tile(label, format.count(value), detail, "cluster");
  return [
    count("Brokers", cluster.brokers - cluster.fenced_brokers, `of ${cluster.brokers} registered`),
    count("Leader of", cluster.leader_partitions, "partitions"),
    count("Under-replicated", cluster.under_replicated_partitions, "in the cluster"),
    count("Below min ISR", cluster.under_min_isr_partitions, "in the cluster"),
    count("Without a leader", cluster.leaderless_partitions, "in the cluster"),
    tile("Controller", String(cluster.controller_id ?? format.UNKNOWN), "node id"),
  ];
}

function latencyChart(api, title, help) {
  const series = { [`${api}_p50`]: "Median", [`${api}_p99`]: "p99" };
  return new Chart({ title, help, series, format: format.latency, least: 100_000 });
}

export class Overview {
  #latest = null;
  #points = [];
  #tiles = element("div", { class: "tiles" });
  #charts = [
    new Chart({
      title: "Throughput",
      help: "Bytes of record batches that were produced and fetched.",
      series: { bytes_in: "In", bytes_out: "Out" },
      format: format.byteRate,
      base: 1024,
      least: 4096,
    }),
    new Chart({
      title: "Records",
      help: "Records that were produced and fetched.",
      series: { records_in: "In", records_out: "Out" },
      format: format.rate,
      least: 4,
    }),
    latencyChart("produce", "Produce latency", "From the request's arrival until its response is sent."),
    latencyChart("fetch", "Fetch latency, with waiting", "It includes the time that a fetch waits for new records."),
  ];

  node = element("div", {}, this.#tiles, element("div", { class: "charts" }, ...this.#charts.map((each) => each.node)));

  add(sample) {
    const before = this.#latest;
    this.#latest = sample;
    const time = performance.now();
    const elapsed = before?.started_ms === sample.started_ms ? sample.monotonic_ms - before.monotonic_ms : 0;
    if (elapsed > 0 && elapsed <= MAX_SAMPLE_GAP_MS) this.#points.push({ time, ...pointBetween(before, sample) });
    else if (before) this.#points.push({ time });
    this.#points = this.#points.filter((point) => time - point.time <= MAX_WINDOW_MS);
    for (const chart of this.#charts) chart.draw(this.#points);
    this.#drawTiles();
  }

  #drawTiles() {
    const { process, ...sample } = this.#latest;
    const cpu = this.#points.at(-1)?.cpu;
    const cores = Math.min(process.cpu_quota ?? Infinity, process.cores);
    const limit = process.memory_limit_bytes;
    const counted = (number, noun) => `${format.count(number)} ${noun}${number === 1 ? "" : "s"}`;
    update(
      this.#tiles,
      tile("Topics", format.count(sample.topics), counted(sample.partitions, "partition"), "topics"),
      tile("Groups", format.count(sample.groups), "including empty ones", "groups"),
      tile("Connections", format.count(sample.connections), `on ${counted(sample.shards, "shard")}`, "connections"),
      tile("Stored", format.bytes(sample.log_bytes), "in partition logs", "disks"),
      tile("CPU", cpu === undefined ? format.UNKNOWN : cpu.toFixed(2), `of ${counted(cores, "core")}`),
      tile("Memory", format.bytes(process.resident_bytes), limit ? `of ${format.bytes(limit)}` : "resident"),
      ...(sample.cluster ? clusterTiles(sample.cluster) : []),
    );
  }
}
