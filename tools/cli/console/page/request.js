// Requests the console's routes. The token is kept in local storage, which belongs to one port. A cookie would also
// reach the servers of other local users.

import { ApiError } from "./status/api.js";

// Moves a token from the address into the storage.
export function adoptToken() {
  const token = location.hash.match(/^#token=([\w-]+)$/)?.[1];
  if (!token) return;
  localStorage.setItem("token", token);
  history.replaceState(null, "", "#cluster");
}

// The parameters are sent in the body, because names and cursors can be too long for a request line.
export async function send(route, parameters = {}, signal = null) {
  const response = await fetch(`api/${route}`, {
    method: "POST",
    signal,
    headers: { Authorization: `Bearer ${localStorage.getItem("token")}` },
    // With the page's policy of no-referrer, some browsers would send the origin "null".
    referrerPolicy: "same-origin",
    body: new URLSearchParams(Object.entries(parameters).filter(([, value]) => value !== null)),
  });
  if (!response.ok) throw new ApiError((await parse(response)).error.replace(/\.$/, ""));
  return response;
}

// A name that is not UTF-8 arrives in Base64.
async function parse(response) {
  return JSON.parse(await response.text(), (_, value) => (value?.base64 ? atob(value.base64) : value));
}

export async function request(route, parameters, signal) {
  return parse(await send(route, parameters, signal));
}

export function explain(error) {
  // Requests that wait for a silent cluster can occupy all of the browser's connections to pelton-cli.
  if (error.name === "TimeoutError") return "The cluster or pelton-cli does not respond.";
  if (!(error instanceof ApiError)) return "pelton-cli does not respond.";
  return `${error.message.charAt(0).toUpperCase()}${error.message.slice(1)}.`;
}
