// @ts-check
// Signing in and out.

import { setDatabase, setToken, token } from "./api.js";
import { byId, html, write } from "./dom.js";
import { send } from "./http.js";
import { changeUser } from "./kept.js";
import * as tab from "./tab.js";

const dialog = /** @type {HTMLDialogElement} */ (byId("login"));
const input = /** @type {HTMLInputElement} */ (byId("token"));

/** ask opens the dialog for a token. @param {string} [refusal] why the last one was not accepted */
export function ask(refusal = "") {
  write(byId("refusal"), refusal);
  write(byId("summary"), "Not signed in");
  dialog.returnValue = "";
  if (!dialog.open) dialog.showModal();
}

/** leave ends the work of the present user. @param {string | null} next the token of the next one */
const leave = (next) => tab.end().finally(() => changeUser(next));

/** show shows the button for signing out. */
export function show() {
  const onclick = () => {
    setDatabase("default");
    leave(null);
  };
  const button = html("button", { type: "button", onclick }, "Sign out");
  byId("account").replaceChildren(html("span", {}, location.host), button);
}

/** check throws an error unless the node accepts a token. @param {string} typed */
async function check(typed) {
  const foreign = typed.match(/[^!-~]/u)?.[0]; // a header cannot contain most of them
  if (foreign) throw new Error(`This is not a token, because it contains “${foreign}”. Copy the token again.`);
  await send("/v1/user", typed);
}

/** start connects the dialog. @param {() => void} begin is called when the page can continue with a token */
export function start(begin) {
  dialog.addEventListener("cancel", (event) => event.preventDefault());
  // A browser lets a page refuse only the first Escape.
  dialog.addEventListener("close", () => dialog.returnValue || dialog.open || dialog.showModal());
  byId("credential").addEventListener("submit", async (event) => {
    event.preventDefault();
    const typed = input.value.trim();
    try {
      await check(typed); // a mistake must not cost the work of the present user
    } catch (error) {
      input.select();
      return ask(/** @type {Error} */ (error).message);
    }
    if (!dialog.open) return; // the form was submitted twice
    input.value = "";
    if (token() && token() !== typed) return leave(typed);
    setToken(typed);
    dialog.close("signed in");
    begin();
  });
}
