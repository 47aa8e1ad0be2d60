// Polls the cluster's health, and opens the view that the address names.

import { adoptToken, explain, request } from "./request.js";
import { repeat } from "./status/api.js";
import { element, update, visible } from "./status/dom.js";
import { count } from "./status/format.js";
import { showTotals, views } from "./views.js";

const POLL_MS = 2000;
const PROBE_MS = 700;
const PROBE_TIMEOUT_MS = 2200; // pelton-cli itself waits 1.5 s for the brokers.

const main = document.getElementById("view");
let session = null;
let parts = [];
// These are the last results of poll() and probe(). Each has the field `failure` if its request has failed.
let overview = null;
let probed = { silent: [] };

function showHealth(label, tone, problems) {
  const health = document.getElementById("health");
  update(health, document.createTextNode(label));
  health.className = `badge ${tone}`;
  const lines = problems.map((problem) => element("span", {}, visible(problem)));
  const banner = element("p", { class: `banner ${tone}` }, ...lines);
  update(document.getElementById("notices"), ...(lines.length > 0 ? [banner] : []));
}

function showOverview() {
  const unhealthy = Object.entries(overview.health).filter(([state, number]) => state !== "healthy" && number > 0);
  const sentence = ([state, number]) =>
    `${count(number)} ${number === 1 ? "partition is" : "partitions are"} ${state}.`;
  const silent = probed.silent.map((id) => `Broker ${id} does not respond.`);
  const problems = [...silent, ...overview.problems, ...unhealthy.map(sentence)];
  const degraded =
    overview.no_active_controller ||
    overview.severe_problem ||
    unhealthy.some(([state]) => state !== "under-replicated");
  if (degraded) showHealth("Degraded", "error", problems);
  else if (problems.length > 0) showHealth("Warning", "warning", problems);
  else showHealth("Healthy", "ok", []);
  const facts = [`cluster ${visible(overview.cluster_id)}`, session.writable ? "writes allowed" : "read-only"];
  update(document.getElementById("identity"), ...facts.map((fact) => element("span", {}, fact)));
  showTotals(overview);
}

function showState() {
  const failure = probed.failure ?? overview?.failure;
  main.classList.toggle("stale", Boolean(failure));
  if (failure) showHealth("Unavailable", "error", [failure]);
  else if (overview) showOverview();
  else showHealth("Connecting", "", []);
}

async function poll() {
  try {
    const current = await request("session");
    if (current.writable !== session?.writable) {
      session = current;
      openView();
    }
    overview = await request("overview");
  } catch (error) {
    overview = { failure: explain(error) };
  }
  showState();
}

async function probe() {
  try {
    const result = await request("probe", {}, AbortSignal.timeout(PROBE_TIMEOUT_MS));
    // pelton-cli does not probe a broker that it knows to be down. The notice stays until the overview has that news.
    const overviewLags = result.probed < overview?.brokers_up;
    if (!overviewLags) probed = result;
  } catch (error) {
    probed = { failure: explain(error) };
  }
  showState();
}

function openView() {
  adoptToken();
  if (!session) return;
  const [requested, query] = location.hash.slice(1).split("?");
  const name = views.has(requested) ? requested : "cluster";
  for (const part of parts) part.stop?.();
  document.querySelector("dialog")?.close();
  parts = views.get(name)(new URLSearchParams(query), session.writable);
  main.replaceChildren(...parts.map((part) => part.node ?? part));
  for (const tab of document.querySelectorAll("header nav a")) {
    tab.ariaCurrent = tab.hash === `#${name}` ? "page" : null;
  }
}

addEventListener("hashchange", openView);
adoptToken();
repeat(poll, POLL_MS);
repeat(probe, PROBE_MS);
