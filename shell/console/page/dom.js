// Builders for elements. All texts become text nodes, so no value can become markup.

/** @type {(id: string) => HTMLElement} */
export const byId = (id) => document.getElementById(id);

function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value != null) element.setAttribute(name, value);
  }
  element.append(...shown(children));
  return element;
}

const shown = (children) => children.flat(Infinity).filter((child) => child != null && child !== false);

/** fill replaces the children of an element. */
export const fill = (element, ...children) => element.replaceChildren(...shown(children));

/**
 * html returns an HTML element. Attributes that begin with "on" are event handlers.
 * @type {<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, attributes?: Record<string, unknown>, ...children: unknown[]) => HTMLElementTagNameMap[Tag]}
 */
export const html = (tag, attributes, ...children) => build(document.createElement(tag), attributes, children);

/** svg returns an SVG element. */
export const svg = (tag, attributes, ...children) => build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/** set changes attributes of an element, but only those that differ. */
export function set(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    const text = value == null || value === false ? null : String(value);
    if (element.getAttribute(name) === text) continue;
    if (text === null) element.removeAttribute(name);
    else element.setAttribute(name, text);
  }
}

/** write changes the text of an element if it differs. */
export function write(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** copyButton returns a button that copies a text. */
export function copyButton(text) {
  return html("button", {
    type: "button",
    onclick: async (event) => {
      const button = event.currentTarget;
      await navigator.clipboard.writeText(text);
      button.textContent = "Copied";
      setTimeout(() => (button.textContent = "Copy"), 1500);
    },
  }, "Copy");
}

/** tableLink returns a link to the rows of a table. */
export const tableLink = (name) => html("a", { href: `#data/${encodeURIComponent(name)}` }, name || '""');

/** count formats a number of things. */
export const count = (number, thing) => `${number.toLocaleString("en")} ${thing}${number === 1 ? "" : "s"}`;

export const calm = matchMedia("(prefers-reduced-motion: reduce)");

/** duration formats a number of microseconds. */
export function duration(us) {
  if (!us) return "0 ms";
  if (us >= 1e6) return `${(us / 1e6).toFixed(us < 1e7 ? 1 : 0)} s`;
  return `${(us / 1000).toFixed(us < 1e4 ? 2 : us < 1e5 ? 1 : 0)} ms`;
}

/** size formats a number of bytes. */
export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let unit = 0;
  for (; bytes >= 1024 && unit < units.length - 1; unit++) bytes /= 1024;
  return `${bytes.toFixed(bytes < 10 && unit > 0 ? 1 : 0)} ${units[unit]}`;
}
