// Polls the cluster's health, and opens the view that the address names.

import { adoptToken, explain, request } from "./request.js";
import { repeat } from "./status/api.js";
import { element, update, visible } from "./status/dom.js";
import { count } from "./status/format.js";
import { showTotals, views } from "./views.js";

const POLL_MS = 2000;

const main = document.getElementById("view");
let session = null;
let parts = [];

function showHealth(label, tone, problems) {
  const health = document.getElementById("health");
  update(health, document.createTextNode(label));
  health.className = `badge ${tone}`;
  const lines = problems.map((problem) => element("span", {}, visible(problem)));
  const banner = element("p", { class: `banner ${tone}` }, ...lines);
  update(document.getElementById("notices"), ...(lines.length > 0 ? [banner] : []));
}

function showOverview(overview) {
  const unhealthy = Object.entries(overview.health).filter(([state, number]) => state !== "healthy" && number > 0);
  const sentence = ([state, number]) =>
    `${count(number)} ${number === 1 ? "partition is" : "partitions are"} ${state}.`;
  const problems = [...overview.problems, ...unhealthy.map(sentence)];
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

async function poll() {
  try {
    const current = await request("session");
    if (current.writable !== session?.writable) {
      session = current;
      openView();
    }
    showOverview(await request("overview"));
    main.classList.remove("stale");
  } catch (error) {
    showHealth("Unavailable", "error", [explain(error)]);
    main.classList.add("stale");
  }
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
