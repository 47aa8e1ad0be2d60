// A table over a paged JSON route, with an optional filter. It reloads its current page until it is stopped.

import { ApiError, get, repeat } from "./api.js";
import { element, escaped, update } from "./dom.js";

const PAGE_SIZE = 50;
const REFRESH_MS = 2000;
const TYPING_DELAY_MS = 200;

// Text that is copied from a page or a chat often has blanks or invisible characters around it. A filter matches a part
// of a name, so a name that really begins or ends with them is still found.
export const trimmed = (text) => text.replace(/^[\s\p{Cf}]+|[\s\p{Cf}]+$/gu, "");

// Reveals the characters that look like a plain blank or like nothing.
function noMatch(filter) {
  const shown = filter.replace(/[^\S ]|[\p{Cc}\p{Cf}]/gu, escaped);
  const hint = shown === filter ? "" : ` It contains a special blank or an invisible character: ${shown}`;
  return `Nothing matches this filter.${hint}`;
}

export class Table {
  #options;
  #cursors = [null]; // These are the cursors of the pages up to the current one.
  #nextCursor = null;
  #filters = {};
  #lastLoad = 0; // A response is ignored if a later load has started.
  #previous = null;
  #rows = element("tbody");
  #table;
  #message = element("p", { class: "message" }, "Loading…");
  #back = element("button", { type: "button" }, "Previous");
  #forward = element("button", { type: "button" }, "Next");
  #position = element("span", { class: "muted" });
  #pager = element("div", { class: "pager", hidden: "" }, this.#position, this.#back, this.#forward);

  // Options:
  //   title, route, parameters, empty  The heading, the request, and the text for a listing without items.
  //   columns  Each has a title, cell(item, rateOf) and optionally a class. rateOf(field) is the change per second.
  //            If columns have `sort`, the user can choose one, and its value is sent as the parameter `sort`.
  //   filter   The placeholder of the filter field, if the route has one.
  //   toggle   The label and the name of a boolean parameter that includes more items. It is false at first, and true
  //            while there is a filter, so that a search covers all items.
  //   request  It replaces get() of api.js.
  //   onPage   It is called with each response.
  constructor(options) {
    this.#options = options;
    const heading = (column) => element("th", { scope: "col", class: column.class ?? "" }, column.title);
    const head = element("thead", {}, element("tr", {}, ...options.columns.map(heading)));
    this.#table = element("table", { hidden: "" }, head, this.#rows);
    const toolbar = element("div", { class: "toolbar" }, element("h2", {}, options.title), ...this.#controls());
    const scroller = element("div", { class: "scroller" }, this.#table);
    this.node = element("section", { class: "card" }, toolbar, scroller, this.#message, this.#pager);
    this.#back.addEventListener("click", () => this.#go(this.#cursors.slice(0, -1)));
    this.#forward.addEventListener("click", () => this.#go([...this.#cursors, this.#nextCursor]));
    this.stop = repeat(() => this.#load(), REFRESH_MS);
  }

  #controls() {
    const { columns, filter, parameters, toggle } = this.#options;
    const controls = [];
    const apply = (name, value) => {
      this.#filters[name] = value;
      this.#go([null]);
    };
    const sortable = columns.filter((column) => column.sort);
    if (sortable.length > 0) {
      const choice = element("select", {}, ...sortable.map(({ title, sort }) => new Option(title, sort)));
      if (parameters?.sort) choice.value = parameters.sort;
      choice.addEventListener("change", () => apply("sort", choice.value));
      controls.push(element("label", {}, "Sort by", choice));
      for (const column of sortable) {
        const heading = this.#table.tHead.rows[0].cells[columns.indexOf(column)];
        heading.classList.add("sortable");
        heading.addEventListener("click", () => apply("sort", (choice.value = column.sort)));
      }
    }
    const box = element("input", { type: "checkbox" });
    let chosen = false;
    const search = (text) => {
      box.disabled = text !== "";
      if (toggle) this.#filters[toggle.name] = box.checked = chosen || box.disabled;
      apply("filter", text);
    };
    if (toggle) {
      this.#filters[toggle.name] = false;
      box.addEventListener("change", () => apply(toggle.name, (chosen = box.checked)));
      controls.push(element("label", {}, box, toggle.label));
    }
    if (filter) {
      const field = element("input", { type: "search", placeholder: filter, "aria-label": filter, maxlength: 250 });
      let timer;
      field.addEventListener("input", () => {
        clearTimeout(timer);
        timer = setTimeout(() => search(trimmed(field.value)), TYPING_DELAY_MS);
      });
      controls.push(field);
    }
    return controls;
  }

  #go(cursors) {
    this.#cursors = cursors;
    this.#back.disabled = this.#forward.disabled = true;
    this.#load();
  }

  async #load() {
    const load = ++this.#lastLoad;
    const { route, parameters, request = get } = this.#options;
    let page;
    try {
      page = await request(route, { ...parameters, ...this.#filters, limit: PAGE_SIZE, cursor: this.#cursors.at(-1) });
    } catch (error) {
      // The page's own notice reports a broker that does not respond, and the last rows stay.
      if (load !== this.#lastLoad || !(error instanceof ApiError)) return;
      this.#show([], null, `Not available: ${error.message}.`);
      return;
    }
    if (load !== this.#lastLoad) return;
    if (page.items.length === 0 && this.#cursors.length > 1) this.#go(this.#cursors.slice(0, -1));
    else this.#showPage(page);
  }

  #showPage(page) {
    const { columns, empty, onPage } = this.#options;
    const previous = this.#previous;
    const time = performance.now();
    this.#previous = { time, items: new Map(page.items.map((item) => [item.id, item])) };
    const rows = page.items.map((item) => {
      const before = previous?.items.get(item.id);
      const rateOf = (field) =>
        before && item[field] >= before[field] ? ((item[field] - before[field]) * 1000) / (time - previous.time) : null;
      const cell = (column) =>
        element("td", { class: column.class ?? "", "data-title": column.title }, column.cell(item, rateOf));
      return element("tr", {}, ...columns.map(cell));
    });
    let message = "";
    if (page.incomplete) message = "Some coordinators are loading or offline, so their groups are missing.";
    else if (rows.length === 0) message = this.#filters.filter ? noMatch(this.#filters.filter) : empty;
    this.#show(rows, page.next, message);
    onPage?.(page);
  }

  #show(rows, nextCursor, message) {
    // Cells are updated one by one, so that a link stays the same element while the numbers beside it change.
    rows.forEach((row, index) => {
      const shown = this.#rows.children[index];
      if (shown) update(shown, ...row.children);
      else this.#rows.append(row);
    });
    while (this.#rows.children.length > rows.length) this.#rows.lastChild.remove();
    this.#table.hidden = rows.length === 0;
    this.#message.textContent = message;
    this.#message.hidden = message === "";
    this.#nextCursor = nextCursor;
    this.#back.disabled = this.#cursors.length === 1;
    this.#forward.disabled = nextCursor === null;
    this.#pager.hidden = this.#back.disabled && this.#forward.disabled;
    this.#position.textContent = `Page ${this.#cursors.length}`;
  }
}
