// Form controls, and the dialogs that change the cluster.

import { explain, request } from "./request.js";
import { element, visible } from "./status/dom.js";
import { count } from "./status/format.js";

const PREVIEW_ROWS = 8;

export const labelled = (label, control) => element("label", {}, label, control);
export const input = (label, name, attributes) => labelled(label, element("input", { name, ...attributes }));
export const numberInput = (label, name, placeholder) => input(label, name, { type: "number", min: 0, placeholder });
export const fieldsOf = (form) => Object.fromEntries(new FormData(form));
export const milliseconds = (time) => (time ? new Date(time).getTime() : null);
const area = (label, name, rows) => labelled(label, element("textarea", { name, rows, spellcheck: false }));

export function button(label, action, style = "") {
  const node = element("button", { type: "button", class: style }, label);
  node.addEventListener("click", action);
  return node;
}

// Returns the choice `from`, and the fields `offset` and `time`, which exist only for the choices of those names.
export function positionFields(label, choices) {
  const options = Object.entries(choices).map(([value, title]) => new Option(title, value));
  const choice = element("select", { name: "from" }, ...options);
  const fields = [
    input("Offset", "offset", { type: "number", min: 0, required: "" }),
    input("Local time", "time", { type: "datetime-local", step: 1, required: "" }),
  ];
  function show() {
    for (const field of fields) field.hidden = field.lastChild.disabled = field.lastChild.name !== choice.value;
  }
  choice.addEventListener("change", show);
  show();
  return [labelled(label, choice), ...fields];
}

export function openDialog(title, ...content) {
  const close = button("Close", () => dialog.close());
  const heading = element("div", { class: "heading" }, element("h1", {}, visible(title)), close);
  const dialog = element("dialog", { class: "card", "aria-label": title }, heading, ...content);
  dialog.addEventListener("close", () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
}

function banner(tone, ...lines) {
  return element("p", { class: `banner ${tone}` }, ...lines.map((line) => element("span", {}, line)));
}

// Only the button `action` calls `commit`; Enter in a field never does. If the form has a `preview`, that button exists
// only while the preview of the current values is shown. Both functions receive the values and return elements to show.
function openForm(title, action, fields, commit, preview = null) {
  const outcome = element("div", { role: "status", hidden: "" });
  const previewButton = preview && element("button", {}, "Preview");
  const commitButton = button(action, () => form.reportValidity() && run(commit), "primary");
  const actions = element("div", { class: "actions" }, commitButton, previewButton);
  const form = element("form", {}, ...fields, outcome, actions);
  let edits = 0;
  let busy = false;
  function clear() {
    outcome.hidden = true;
    commitButton.hidden = preview !== null;
  }
  async function run(step) {
    if (busy) return;
    const editsBefore = edits;
    busy = actions.ariaBusy = true;
    clear();
    try {
      outcome.replaceChildren(...(await step(fieldsOf(form))));
      if (step === preview && edits === editsBefore) commitButton.hidden = false;
    } catch (error) {
      outcome.replaceChildren(banner("error", visible(explain(error))));
    }
    outcome.hidden = step === preview && edits !== editsBefore;
    outcome.scrollIntoView({ block: "nearest" });
    busy = actions.ariaBusy = false;
  }
  // The second click of a double click and the repetitions of a held key are not separate actions.
  actions.addEventListener("click", (event) => event.detail > 1 && cancel(event), { capture: true });
  form.addEventListener("keydown", (event) => {
    if (event.repeat && event.key === "Enter" && !event.target.matches("textarea")) cancel(event);
  });
  form.addEventListener("input", () => {
    ++edits;
    clear();
  });
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    if (preview) run(preview);
  });
  clear();
  openDialog(title, form);
  form.elements[0].focus();
}

function cancel(event) {
  event.preventDefault();
  event.stopPropagation();
}

export function createTopic() {
  const fields = [
    input("Name", "topic", { required: "" }),
    numberInput("Partitions", "partitions", "The broker's default"),
    numberInput("Replication factor", "replicas", "The broker's default"),
    area("Configuration, one NAME=VALUE per line", "config", 3),
  ];
  openForm("Create a topic", "Create", fields, async (values) => {
    await request("create_topic", values);
    return [banner("ok", `Created the topic ${values.topic}.`)];
  });
}

export function produceRecord(topic, onWritten) {
  const fields = [
    input("Key", "key", { placeholder: "null" }),
    area("Value", "value", 6),
    input("Send a null value (tombstone)", "tombstone", { type: "checkbox" }),
    area("Headers, one NAME=VALUE per line", "headers", 2),
    numberInput("Partition", "partition", "Chosen by the key"),
  ];
  openForm(`Produce to ${topic}`, "Produce", fields, async ({ key, value, tombstone, ...rest }) => {
    const written = await request("produce", { topic, key: key || null, value: tombstone ? null : value, ...rest });
    onWritten();
    return [banner("ok", `Wrote offset ${written.offset} of partition ${written.partition}.`)];
  });
}

const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
const sum = (items, part) => items.reduce((total, item) => total + part(item), 0);

function resetSummary(items, committed) {
  const skipped = sum(items, (item) => Math.max(item.skipped, 0));
  const repeated = sum(items, (item) => Math.max(-item.skipped, 0));
  const effect = `${counted(skipped, "record")} will be skipped, and ${count(repeated)} will be read again.`;
  const lines = [element("strong", {}, effect)];
  const fresh = items.filter((item) => item.current === null);
  const passed = sum(fresh, (item) => item.offset - item.start);
  if (fresh.length > 0) {
    const where = `${counted(fresh.length, "partition")} without a committed offset`;
    lines.push(`In addition, the group will start after ${counted(passed, "record")} in ${where}.`);
  }
  const outside = items.filter((item) => item.outside_log).length;
  if (outside > 0) {
    lines.push(`The offset is outside the log in ${counted(outside, "partition")}, so the nearest end is used.`);
  }
  if (committed) lines.unshift("Committed the new offsets.");
  else lines.push("Nothing has changed yet.");
  return banner(!committed && outside > 0 ? "warning" : "ok", ...lines);
}

function resetEffect({ skipped }) {
  if (skipped === null) return "First commit";
  if (skipped === 0) return "None";
  return skipped > 0 ? `Skips ${count(skipped)}` : `Reads ${count(-skipped)} again`;
}

function resetTable(items) {
  const columns = Object.entries({
    Partition: (item) => String(item.partition),
    "Current offset": (item) => count(item.current),
    "New offset": (item) => count(item.offset),
    Effect: resetEffect,
  });
  const distance = (item) => Math.abs(item.skipped ?? item.offset - item.start);
  const shown = items.length > PREVIEW_ROWS ? items.toSorted((a, b) => distance(b) - distance(a)) : items;
  const cells = (item) => columns.map(([title, text]) => element("td", { class: "", "data-title": title }, text(item)));
  const omission =
    `These are the ${PREVIEW_ROWS} of ${count(items.length)} partitions that move furthest. ` +
    "To see another one, preview it alone.";
  return element(
    "table",
    {},
    items.length > PREVIEW_ROWS ? element("caption", {}, omission) : null,
    element("thead", {}, element("tr", {}, ...columns.map(([title]) => element("th", { scope: "col" }, title)))),
    element("tbody", {}, ...shown.slice(0, PREVIEW_ROWS).map((item) => element("tr", {}, ...cells(item)))),
  );
}

export function resetOffsets(group, topic) {
  const fields = [
    input("Topic", "topic", { required: "", value: topic }),
    numberInput("Partition", "partition", "All"),
    ...positionFields("Move to", { start: "The oldest record", end: "The end", offset: "An offset", time: "A time" }),
  ];
  async function reset(execute, { from, offset = null, time, ...rest }) {
    const target = { start: from === "start", end: from === "end", offset, time: milliseconds(time) };
    const { items } = await request("reset_offsets", { group, execute, ...target, ...rest });
    return execute ? [resetSummary(items, true)] : [resetSummary(items, false), resetTable(items)];
  }
  openForm(`Reset the offsets of ${group}`, "Commit", fields, reset.bind(null, true), reset.bind(null, false));
}
