// Form controls, and the dialogs that change the cluster.

import { explain, request } from "./request.js";
import { element, visible } from "./status/dom.js";

const MAX_OFFSET = "9223372036854775807";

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

// `submit` receives the values of the fields, and returns the message to show.
function openForm(title, action, fields, submit) {
  const outcome = element("p", { role: "status", hidden: "" });
  const confirm = element("button", { class: "primary" }, action);
  const form = element("form", {}, ...fields, outcome, confirm);
  const show = (tone, textContent) => Object.assign(outcome, { className: `banner ${tone}`, textContent });
  // A double click would otherwise produce two records, or commit offsets right after their preview.
  confirm.addEventListener("click", (event) => event.detail > 1 && event.preventDefault());
  form.addEventListener("input", () => (outcome.hidden = true));
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    confirm.disabled = outcome.hidden = true;
    try {
      show("ok", await submit(fieldsOf(form)));
    } catch (error) {
      show("error", visible(explain(error)));
    }
    confirm.disabled = outcome.hidden = false;
  });
  openDialog(title, form);
  form.elements[0].focus();
  return confirm;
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
    return `Created the topic ${values.topic}.`;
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
    return `Wrote offset ${written.offset} of partition ${written.partition}.`;
  });
}

// The first submission shows the new offsets, and a second one with the same values commits them.
export function resetOffsets(group, topic) {
  const fields = [
    input("Topic", "topic", { required: "", value: topic }),
    numberInput("Partition", "partition", "All"),
    ...positionFields("Move to", { start: "The oldest record", end: "The end", offset: "An offset", time: "A time" }),
  ];
  let previewed = null;
  function setPreviewed(values) {
    previewed = values;
    confirm.textContent = values ? "Commit" : "Preview";
  }
  const confirm = openForm(`Reset the offsets of ${group}`, "Preview", fields, async (values) => {
    const { from, offset, time, ...rest } = values;
    const execute = previewed === JSON.stringify(values);
    const target = { offset: { start: 0, end: MAX_OFFSET, offset }[from] ?? null, time: milliseconds(time) };
    const { items } = await request("reset_offsets", { group, execute, ...target, ...rest });
    setPreviewed(execute ? null : JSON.stringify(values));
    const warning = (item) => (item.outside_log ? ", the nearest end, because the offset is outside the log" : "");
    const lines = items.map((item) => `Partition ${item.partition}: offset ${item.offset}${warning(item)}`);
    return [execute ? "Committed these offsets." : "Nothing has changed yet.", ...lines].join("\n");
  });
  confirm.form.addEventListener("input", () => setPreviewed(null));
}
