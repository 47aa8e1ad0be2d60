// Formats numbers for display. A value that is not known is shown as a dash.

export const UNKNOWN = "–";

const known = (format) => (value) => (value === null || value === undefined ? UNKNOWN : format(value));
const rounded = (value) => String(Number(value.toPrecision(value >= 1000 ? 4 : 3)));

function scaled(value, base, units) {
  let unit = 0;
  for (; value >= base && unit < units.length - 1; ++unit) value /= base;
  return rounded(value) + units[unit];
}

export const count = known((value) => value.toLocaleString("en-US"));
export const bytes = known((value) => scaled(value, 1024, [" B", " KiB", " MiB", " GiB", " TiB", " PiB"]));
export const byteRate = known((value) => `${bytes(value)}/s`);
export const rate = known((value) => `${scaled(value, 1000, ["", "k", "M", "G"])}/s`);
export const latency = known((ns) => (ns === 0 ? "0" : scaled(ns / 1000, 1000, [" µs", " ms", " s"])));

export const duration = known((ms) => {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  const parts = [
    [Math.floor(seconds / 86400), "d"],
    [Math.floor(seconds / 3600) % 24, "h"],
    [Math.floor(seconds / 60) % 60, "min"],
    [seconds % 60, "s"],
  ];
  const first = parts.findIndex(([amount]) => amount > 0);
  if (first < 0) return "0 s";
  const shown = parts.slice(first, first + 2).filter(([amount]) => amount > 0);
  return shown.map((part) => part.join(" ")).join(" ");
});

// Writes sorted numbers as "0–3, 7".
export function ranges(numbers) {
  const runs = [];
  for (const number of numbers) {
    if (runs.at(-1)?.last === number - 1) runs.at(-1).last = number;
    else runs.push({ first: number, last: number });
  }
  return runs.map(({ first, last }) => (first === last ? first : `${first}–${last}`)).join(", ");
}
