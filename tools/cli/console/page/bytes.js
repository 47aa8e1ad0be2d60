// Turns a key, value or header into text. A field is null, or has its `size` and a prefix as Base64 in `data`.

import { visible } from "./status/dom.js";

const MAX_DUMP_BYTES = 16 * 1024;
// Indentation multiplies the size of deeply nested JSON, so such a value is shown as it is.
const MAX_JSON_DEPTH = 32;

const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
const visibleLines = (text) => text.replaceAll("\r\n", "\n").replace(/[^\n\t]+/g, visible);

// `text` is null for binary data. A prefix may end inside a character.
function decode(field) {
  const bytes = Uint8Array.from(atob(field.data), (character) => character.charCodeAt(0));
  const cut = bytes.length < field.size;
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: cut });
    return { bytes, cut, text: /[\0-\x08\x0e-\x1a]/.test(text) ? null : text };
  } catch {
    return { bytes, cut, text: null };
  }
}

// Only the white space changes. JSON.stringify would round large numbers and drop repeated names.
function formatJson(text) {
  try {
    if (typeof JSON.parse(text) !== "object") return null;
  } catch {
    return null;
  }
  let depth = 0;
  let formatted = "";
  const newline = (step) => `\n${"  ".repeat((depth += step))}`;
  for (const [token] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|\S/g)) {
    if (token === "{" || token === "[") formatted += token + newline(1);
    else if (token === "}" || token === "]") formatted += newline(-1) + token;
    else if (token === ",") formatted += token + newline(0);
    else formatted += token === ":" ? ": " : token;
    if (depth > MAX_JSON_DEPTH) return null;
  }
  return formatted;
}

function dump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.subarray(at, at + 16);
    const ascii = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    lines.push(`${at.toString(16).padStart(4, "0")}  ${hex(row).padEnd(47)}  ${ascii}`);
  }
  return lines.join("\n");
}

export function oneLine(field) {
  if (field === null) return "null";
  const { bytes, cut, text } = decode(field);
  return (text === null ? `0x ${hex(bytes)}` : visible(text.replace(/\r?\n\s*/g, " "))) + (cut ? "…" : "");
}

// Returns the formats that suit the field, the best one first. `shown` is the number of bytes that a format covers.
export function formats(field) {
  const { bytes, cut, text } = decode(field);
  const json = text === null || cut ? null : formatJson(text);
  const dumped = bytes.subarray(0, MAX_DUMP_BYTES);
  return [
    { name: "JSON", text: json && visibleLines(json), shown: bytes.length },
    { name: "Text", text: text && visibleLines(text), shown: bytes.length },
    { name: "Hexadecimal", text: dump(dumped), shown: dumped.length },
  ].filter((format) => format.text !== null);
}
