// The record browser: a search form, one page of records, and a dialog with one record.

import { formats, oneLine } from "./bytes.js";
import { button, fieldsOf, milliseconds, numberInput, openDialog, positionFields } from "./forms.js";
import { explain, request, send } from "./request.js";
import { repeat } from "./status/api.js";
import { element, muted, visible } from "./status/dom.js";
import { UNKNOWN, bytes, count, ranges } from "./status/format.js";
import { trimmed } from "./status/table.js";

const PAGE_SIZE = 50;
const TAIL_ROWS = 200;
const TAIL_MS = 1000;
const MAX_NAMED_PARTITIONS = 10;
const POSITIONS = { newest: "Newest", live: "Live tail", oldest: "Oldest", offset: "From offset", time: "From time" };

function localTime(timestamp) {
  const shifted = new Date(timestamp - new Date(timestamp).getTimezoneOffset() * 60000);
  return timestamp < 0 || isNaN(shifted) ? UNKNOWN : shifted.toISOString().replace("T", " ").slice(0, -1);
}

const toolbar = (title, ...rest) => element("div", { class: "toolbar" }, element("h2", {}, title), ...rest);
const preview = (field) => (field === null ? muted("null") : element("code", {}, oneLine(field)));
const COLUMNS = [
  ["Partition", "number", (record) => record.partition],
  ["Offset", "number", (record) => element("button", { type: "button" }, record.offset)],
  ["Local time", "", (record) => localTime(record.timestamp)],
  ["Key", "wraps", (record) => preview(record.key)],
  ["Size", "number", (record) => bytes(record.value?.size)],
  ["Value", "wide", (record) => preview(record.value)],
];

function fieldView(title, field, action = null) {
  if (field === null) return [toolbar(title, muted("null"))];
  const available = formats(field);
  const choice = element("select", { "aria-label": "Format" }, ...available.map(({ name }) => new Option(name)));
  const [size, content] = [muted(""), element("pre")];
  function show() {
    const { name, text, shown } = available[choice.selectedIndex];
    size.textContent = (shown < field.size ? `first ${bytes(shown)} of ` : "") + bytes(field.size);
    Object.assign(content, { textContent: text, className: name.toLowerCase() });
  }
  choice.addEventListener("change", show);
  show();
  return [toolbar(title, size, choice, action), content];
}

function headersView({ headers, header_count: total }) {
  const lines = headers.map((pair) => pair.map(oneLine).join(": "));
  const shown = lines.length < total ? `first ${lines.length} of ${total}` : total;
  const heading = toolbar("Headers", muted(shown || "none"));
  return total > 0 ? [heading, element("pre", {}, lines.join("\n"))] : [heading];
}

async function download(id) {
  const href = URL.createObjectURL(await (await send("value", id)).blob());
  element("a", { href, download: `${id.topic}-${id.partition}-${id.offset}.bin` }).click();
  URL.revokeObjectURL(href);
}

function openRecord(id) {
  const body = element("div", {}, muted("Loading…"));
  const fail = (error) => body.replaceChildren(element("p", { class: "banner error" }, visible(explain(error))));
  const show = (record) =>
    body.replaceChildren(
      muted(`${localTime(record.timestamp)} (timestamp ${record.timestamp})`),
      ...fieldView("Key", record.key),
      ...headersView(record),
      ...fieldView("Value", record.value, button("Download", () => download(id).catch(fail))),
    );
  openDialog(`Partition ${id.partition}, offset ${id.offset}`, body);
  request("record", id).then(show, fail);
}

function unreadNote(unread) {
  if (unread.length === 0) return "";
  const named = `${unread.length === 1 ? "partition" : "partitions"} ${ranges(unread)}`;
  const which = unread.length > MAX_NAMED_PARTITIONS ? `${count(unread.length)} partitions` : named;
  return ` The scan reached its limit before it had read the rest of ${which}; Next continues it.`;
}

export class RecordBrowser {
  #topic;
  #form;
  #table;
  #parameters;
  #cursors; // These are the cursors of the pages up to the current one.
  #next = null;
  #topicId = null;
  #loading = null; // A browser opens only six connections, so scans that nobody awaits would stall the page.
  #stopTail = null;
  #followed; // This is the position of the live tail and what it has missed. It outlasts a pause.
  #rows = element("tbody");
  #status = muted("");
  #back = button("Previous", () => this.#go(this.#cursors.slice(0, -1)));
  #forward = button("Next", () => this.#go([...this.#cursors, this.#next]));
  #pause = button("Pause", () => (this.#stopTail ? this.stop() : this.#tail()));

  // `query` has the first values of the form's fields.
  constructor(topic, query) {
    this.#topic = topic;
    const hint = "Filter by text";
    const form = (this.#form = element(
      "form",
      { class: "toolbar" },
      ...positionFields("Show", POSITIONS),
      numberInput("Partition", "partition", "All"),
      element("input", { type: "search", name: "filter", placeholder: hint, "aria-label": hint }),
      element("button", {}, "Search"),
    ));
    for (const control of form.elements) control.value = query.get(control.name) ?? control.value;
    form.from.dispatchEvent(new Event("change"));
    form.from.addEventListener("change", () => form.checkValidity() && this.search());
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      this.search();
    });
    const headings = COLUMNS.map(([title, style]) => element("th", { scope: "col", class: style }, title));
    this.#table = element("table", { hidden: "" }, element("thead", {}, element("tr", {}, ...headings)), this.#rows);
    const pager = element("div", { class: "pager" }, this.#status, this.#back, this.#forward, this.#pause);
    const scroller = element("div", { class: "scroller" }, this.#table);
    this.node = element("section", { class: "card records" }, form, pager, scroller);
    this.search();
  }

  stop() {
    this.#loading?.abort();
    this.#stopTail?.();
    this.#stopTail = null;
    this.#pause.textContent = "Resume";
    this.#status.textContent = "Paused.";
  }

  search() {
    this.stop();
    const fields = fieldsOf(this.#form);
    const given = Object.entries({ name: this.#topic, ...fields }).filter(([, value]) => value !== "");
    if (this.node.isConnected) history.replaceState(null, "", `#topics?${new URLSearchParams(given)}`);
    const { from, time, ...rest } = { ...fields, filter: trimmed(fields.filter) };
    const offset = from === "oldest" ? 0 : null;
    this.#parameters = { topic: this.#topic, limit: PAGE_SIZE, offset, time: milliseconds(time), ...rest };
    this.#pause.hidden = from !== "live";
    this.#back.hidden = this.#forward.hidden = from === "live";
    if (from !== "live") return this.#go([null]);
    this.#followed = { position: {}, skipped: 0, recreated: false };
    this.#rows.replaceChildren();
    this.#tail();
  }

  // `show` receives the page, adds its rows, and returns the status text.
  async #load(parameters, show) {
    this.#loading?.abort();
    const { signal } = (this.#loading = new AbortController());
    const page = await request("records", { ...this.#parameters, ...parameters }, signal).catch((error) => ({ error }));
    if (signal.aborted) return;
    const offline = page.offline?.length > 0 ? ` Offline partitions are missing: ${ranges(page.offline)}.` : "";
    this.#status.textContent = page.error ? visible(explain(page.error)) : show(page) + offline;
    this.#table.hidden = this.#rows.children.length === 0 || Boolean(page.error && !this.#stopTail);
    this.node.ariaBusy = false;
  }

  #go(cursors) {
    this.#cursors = cursors;
    this.#back.disabled = cursors.length === 1;
    this.node.ariaBusy = this.#forward.disabled = true;
    this.#status.textContent = "Reading…";
    const position = { cursor: cursors.at(-1), topic_id: this.#topicId };
    this.#load(position, ({ items, next, ends, scanned, limited, unread, offline, topic_id }) => {
      this.#topicId = topic_id;
      this.#rows.replaceChildren(...items.map((record) => this.#row(record)));
      this.#next = next;
      this.#forward.disabled = next === null;
      if (items.length === 0 && offline.length > 0 && !limited) return "No records were found in online partitions.";
      const end = ends?.split(",").reduce((most, pair) => Math.max(most, pair.split(":")[1]), 0);
      if (end > 0 && this.#parameters.offset >= end) return `No records: the highest offset is ${end - 1}.`;
      const found = `Page ${cursors.length}: ${items.length || "no"} ${items.length === 1 ? "record" : "records"}`;
      const effort = this.#parameters.filter ? ` of ${count(scanned)} scanned` : "";
      return `${found}${effort}.${unreadNote(unread)}`;
    });
  }

  // Each request returns the newest records, so a busy topic leaves gaps instead of a growing delay.
  #tail() {
    const followed = this.#followed;
    const show = ({ items, ends, topic_id, skipped }) => {
      if (followed.position.after) followed.skipped += skipped;
      if (followed.position.after && followed.position.topic_id !== topic_id) {
        followed.recreated = true;
        this.#rows.replaceChildren(); // An old row would open the new topic's record at its offset.
      }
      followed.position = { after: ends, topic_id };
      this.#rows.prepend(...items.map((record) => this.#row(record)));
      while (this.#rows.children.length > TAIL_ROWS) this.#rows.lastChild.remove();
      const recreated = followed.recreated ? " The topic was deleted and created again; its old records are gone." : "";
      // The count is one of offsets, so it includes transaction markers and records that the filter would hide.
      const missed = followed.skipped > 0 ? ` Skipped: up to ${count(followed.skipped)}.` : "";
      return `Following new records.${recreated}${missed}`;
    };
    this.#pause.textContent = "Pause";
    this.#status.textContent = "Reading…";
    this.#stopTail = repeat(() => this.#load(followed.position, show), TAIL_MS);
  }

  #row(record) {
    const cell = ([title, style, content]) => element("td", { class: style, "data-title": title }, content(record));
    const row = element("tr", {}, ...COLUMNS.map(cell));
    const id = { topic: this.#topic, partition: record.partition, offset: record.offset };
    row.addEventListener("click", () => getSelection().toString() === "" && openRecord(id));
    return row;
  }
}
