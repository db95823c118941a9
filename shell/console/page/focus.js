// @ts-check
// The focus of the keyboard, which a browser drops when its element is removed.

import { fill } from "./dom.js";

/** @param {Element} element */
const nameOf = (element) => element.id || element.getAttribute("data-focus");

/**
 * refill replaces the children of an element. If the focus was within, it goes to the new element with the same id or
 * attribute data-focus, or else to the nearest focusable element around them.
 * @param {HTMLElement} element @param {unknown[]} children
 */
export function refill(element, ...children) {
  const focused = document.activeElement;
  const wasWithin = element.contains(focused);
  fill(element, children);
  if (!focused || !wasWithin || focused === document.activeElement) return;
  const named = [...element.querySelectorAll("[id], [data-focus]")].find((e) => nameOf(e) === nameOf(focused));
  const successor = /** @type {HTMLElement | null} */ (named ?? element.closest("[tabindex]"));
  successor?.focus({ preventScroll: true });
}

/** regain gives the focus to an element, unless another usable one has it. @param {HTMLElement} element */
export function regain(element) {
  if (document.activeElement?.matches("body, :disabled, [hidden]")) element.focus();
}

/**
 * reveal scrolls a row of links or the head of a table to the element that the keyboard has focused. A browser does not
 * if a part of the element is visible.
 * @param {FocusEvent} event
 */
export function reveal({ target }) {
  if (!(target instanceof Element) || !target.matches(":is(thead, nav) :focus-visible")) return;
  target.scrollIntoView({ block: "nearest", inline: "nearest" });
}

/**
 * oneStop lets the arrow keys move between the buttons of a list, so that Tab needs to visit only one of them. The
 * caller gives all buttons but one the tabindex -1.
 * @param {HTMLElement} list
 */
export function oneStop(list) {
  const buttons = () => [...list.querySelectorAll("button")];
  list.addEventListener("focusin", ({ target }) => {
    for (const button of buttons()) button.tabIndex = button === target ? 0 : -1;
  });
  list.addEventListener("keydown", (event) => {
    const all = buttons();
    const at = all.findIndex((button) => button === event.target);
    const next = { ArrowUp: at - 1, ArrowDown: at + 1, Home: 0, End: all.length - 1 }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    all[next]?.focus();
  });
}
