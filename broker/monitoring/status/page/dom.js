// Builds elements. Strings always become text nodes, so a name that a client chose is never parsed as markup.

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children.filter((child) => child !== null));
  return node;
}

export function element(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

export function svgElement(tag, attributes = {}, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

export const escaped = (character) => `\\u{${character.codePointAt(0).toString(16)}}`;

// Shows control characters as escapes, because they could hide or reorder the text around them.
export function visible(text) {
  return text === "" ? '""' : text.replace(/[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu, escaped);
}

// `tone` is "ok", "warning", "error" or "".
export function badge(text, tone = "") {
  return element("span", { class: `badge ${tone}` }, text);
}

export function muted(text) {
  return element("span", { class: "muted" }, text);
}

export function withDetail(main, detail) {
  return element("div", {}, main, detail ? element("div", { class: "detail" }, detail) : null);
}

export function link(text, view, parameters) {
  const query = parameters ? `?${new URLSearchParams(parameters)}` : "";
  return element("a", { href: `#${view}${query}` }, text);
}

export function tile(label, value, detail, view) {
  const parts = [element("span", { class: "label" }, label), element("b", {}, value), element("small", {}, detail)];
  return element(view ? "a" : "div", { class: "card tile", ...(view ? { href: `#${view}` } : {}) }, ...parts);
}

// Replaces the children only if they differ, which preserves the focus and the selection in unchanged content.
export function update(node, ...children) {
  const old = [...node.childNodes];
  children.forEach((child, index) => {
    if (!old[index]) node.append(child);
    else if (!old[index].isEqualNode(child)) old[index].replaceWith(child);
  });
  for (const surplus of old.slice(children.length)) surplus.remove();
}
