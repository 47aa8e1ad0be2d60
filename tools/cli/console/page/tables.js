// Builds the console's tables and their common columns.

import { request } from "./request.js";
import { visible } from "./status/dom.js";
import { UNKNOWN, count } from "./status/format.js";
import { Table } from "./status/table.js";

export const table = (title, route, options, columns) => new Table({ title, route, request, columns, ...options });
export const name = (title, cell, sort) => ({ title, class: "name", cell, sort });
export const text = (title, field) => ({ title, class: "wraps", cell: (item) => visible(item[field] || UNKNOWN) });

export function number(title, field, format = count) {
  return { title, class: "number", cell: (item) => format(item[field]) };
}
