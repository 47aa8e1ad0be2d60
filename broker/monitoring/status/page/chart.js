// A line chart over the most recent minutes. Its legend shows the newest values, or those under the pointer.

import { element, svgElement } from "./dom.js";
import { duration } from "./format.js";

export const MAX_WINDOW_MS = 300_000;
const WINDOWS_MS = [30_000, 60_000, 120_000, MAX_WINDOW_MS];
const HEIGHT = 164;
const MARGIN = { left: 70, right: 6, top: 8, bottom: 22 };
const GRID_STEPS = 4;

// Returns the top of an axis whose grid lines are round numbers in units that are powers of `base`.
function axisTop(largest, base) {
  const step = largest / GRID_STEPS;
  const unit = base ** Math.max(0, Math.floor(Math.log(largest) / Math.log(base)));
  const decade = unit * 10 ** Math.floor(Math.log10(step / unit));
  return GRID_STEPS * decade * [1, 1.5, 2, 2.5, 3, 4, 5, 7.5, 10].find((factor) => factor * decade >= step * 0.999);
}

// Splits the points at missing values, so that a gap is not drawn as a line.
function runsOf(points, key) {
  const runs = [[]];
  for (const point of points) {
    if ((point[key] ?? null) === null) runs.push([]);
    else runs.at(-1).push(point);
  }
  return runs.filter((run) => run.length > 0);
}

export class Chart {
  #options;
  #plot;
  #legend = element("div", { class: "legend" });
  #points = [];
  #pointerX = null;

  // `series` maps the keys of a point to their labels. `least` is the smallest top of the axis.
  constructor(options) {
    this.#options = { base: 1000, ...options };
    this.#plot = svgElement("svg", { height: HEIGHT, role: "img", "aria-label": options.title });
    const caption = element("figcaption", {}, element("h2", { title: options.help }, options.title), this.#legend);
    this.node = element("figure", { class: "card chart" }, caption, this.#plot);
    this.#plot.addEventListener("pointermove", (event) => {
      this.#pointerX = event.clientX - this.#plot.getBoundingClientRect().left;
      this.draw(this.#points);
    });
    this.#plot.addEventListener("pointerleave", () => {
      this.#pointerX = null;
      this.draw(this.#points);
    });
    new ResizeObserver(() => this.draw(this.#points)).observe(this.#plot);
  }

  draw(points) {
    this.#points = points;
    const width = this.#plot.getBoundingClientRect().width;
    if (width === 0) return;
    const { series, least, base, format } = this.#options;
    const keys = Object.keys(series);
    const end = points.at(-1)?.time ?? 0;
    const span = WINDOWS_MS.find((each) => each >= end - (points[0]?.time ?? 0)) ?? MAX_WINDOW_MS;
    const top = axisTop(Math.max(least, ...points.flatMap((point) => keys.map((key) => point[key] ?? 0))), base);
    const right = width - MARGIN.right;
    const x = (time) => right - ((end - time) / span) * (right - MARGIN.left);
    const y = (value) => MARGIN.top + (1 - value / top) * (HEIGHT - MARGIN.top - MARGIN.bottom);

    const shapes = [];
    const label = (text, atX, atY, anchor) => svgElement("text", { x: atX, y: atY, "text-anchor": anchor }, text);
    for (let step = 0; step <= GRID_STEPS; ++step) {
      const value = (top * step) / GRID_STEPS;
      shapes.push(svgElement("line", { x1: MARGIN.left, x2: right, y1: y(value), y2: y(value) }));
      if (step % 2 === 0) shapes.push(label(format(value), MARGIN.left - 8, y(value) + 4, "end"));
    }
    shapes.push(label(`${duration(span)} ago`, MARGIN.left, HEIGHT - 4, "start"));
    shapes.push(label("now", right, HEIGHT - 4, "end"));
    keys.forEach((key, index) => {
      for (const run of runsOf(points, key)) {
        // The final "h0" makes a run of one point visible as a dot.
        const line = `M${run.map((point) => `${x(point.time).toFixed(1)} ${y(point[key]).toFixed(1)}`).join("L")}h0`;
        const area = `${line}V${y(0)}H${x(run[0].time)}Z`;
        if (index === 0) shapes.push(svgElement("path", { class: "area series-0", d: area }));
        shapes.push(svgElement("path", { class: `line series-${index}`, d: line }));
      }
    });
    if (keys.every((key) => runsOf(points, key).length === 0)) {
      const text = points.length === 0 ? "Collecting data…" : "No requests";
      shapes.push(label(text, (MARGIN.left + right) / 2, y(top * 0.6), "middle"));
    }

    let shown = points.at(-1);
    if (shown && this.#pointerX !== null) {
      const distance = (point) => Math.abs(x(point.time) - this.#pointerX);
      shown = points.reduce((best, point) => (distance(point) < distance(best) ? point : best));
      shapes.push(svgElement("line", { class: "pointer", x1: x(shown.time), x2: x(shown.time), y1: y(top), y2: y(0) }));
    }
    this.#plot.replaceChildren(...shapes);
    const entry = (key, index) =>
      element("span", { class: `series-${index}` }, `${series[key]} `, element("b", {}, format(shown?.[key])));
    this.#legend.replaceChildren(...keys.map(entry));
  }
}
