// Polls the overview, shows the broker's health, and opens the section that the address names.

import { diagnose, get, repeat } from "./api.js";
import { element, update } from "./dom.js";
import { duration } from "./format.js";
import { Overview } from "./overview.js";
import { Table } from "./table.js";
import { views } from "./views.js";

const POLL_MS = 1000;
// With POLL_MS, this bounds the time for which a broker that hangs is shown as healthy.
const OVERDUE_MS = 1500;
const HEALTH_LABELS = { ok: "Healthy", warning: "Warning", error: "Degraded" };

const overview = new Overview();
const main = document.getElementById("view");
let parts = [];
let lastContact = null;
let inCluster = false;

// The first sentence of a message states the problem, and any further ones give advice.
function notice({ severity, message }) {
  const [problem, ...advice] = message.split(/(?<=\.) /);
  return element("span", { class: severity }, element("b", {}, problem), ` ${advice.join(" ")} `);
}

function showHealth(label, tone, notices) {
  const health = document.getElementById("health");
  update(health, document.createTextNode(label));
  health.className = `badge ${tone}`;
  const banner = element("p", { class: `banner ${tone}` }, ...notices.map(notice));
  update(document.getElementById("notices"), ...(notices.length > 0 ? [banner] : []));
  document.title = tone === "ok" ? "Pelton" : `${label} · Pelton`;
}

function showOutage({ label, reason }) {
  const age = lastContact ? ` The data below is from ${lastContact.toLocaleTimeString()}.` : "";
  showHealth(label, "error", [{ severity: "error", message: `${reason}${age} The page keeps trying.` }]);
  main.classList.add("stale");
}

// The request continues, so a slow broker still delivers its data. An earlier diagnosis is more exact, and stays.
function showOverdue() {
  if (main.classList.contains("stale")) return;
  showOutage({ label: "No response", reason: "The broker's response is overdue." });
}

async function poll() {
  const overdue = setTimeout(showOverdue, OVERDUE_MS);
  let sample;
  try {
    sample = await get("overview");
  } catch (error) {
    showOutage(await diagnose(error));
    return;
  } finally {
    clearTimeout(overdue);
  }
  lastContact = new Date();
  main.classList.remove("stale");
  showHealth(HEALTH_LABELS[sample.health], sample.health, sample.warnings);
  const facts = [
    sample.version,
    `node ${sample.node_id}`,
    `up ${duration(sample.now_ms - sample.started_ms)}`,
    `cluster ${sample.cluster_id}`,
  ];
  update(document.getElementById("identity"), ...facts.map((fact) => element("span", {}, fact)));
  overview.add(sample);
  if (inCluster === (sample.cluster !== null)) return;
  inCluster = !inCluster;
  document.getElementById("cluster-tab").hidden = !inCluster;
  openSection();
}

function openSection() {
  const [requested, query] = location.hash.slice(1).split("?");
  const name = views.has(requested) ? requested : "overview";
  for (const part of parts) {
    if (part instanceof Table) part.stop();
  }
  parts = name === "overview" ? [overview.node] : views.get(name)(new URLSearchParams(query), inCluster);
  main.replaceChildren(...parts.map((part) => (part instanceof Table ? part.node : part)));
  for (const tab of document.querySelectorAll("nav a")) tab.ariaCurrent = tab.hash === `#${name}` ? "page" : null;
}

addEventListener("hashchange", openSection);
openSection();
repeat(poll, POLL_MS);
