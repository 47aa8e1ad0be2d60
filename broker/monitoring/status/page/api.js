// Requests the broker's JSON routes. The paths are relative, so the page also works below a reverse proxy's prefix.

const TIMEOUT_MS = 5000;

// The broker has responded with an error. Any other exception means that it did not respond.
export class ApiError extends Error {}

export async function get(route, parameters = {}) {
  const given = Object.entries(parameters).filter(([, value]) => value !== null);
  const query = given.length > 0 ? `?${new URLSearchParams(given)}` : "";
  const response = await fetch(`api/${route}${query}`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  const body = await response.json();
  if (!response.ok) throw new ApiError(body.error);
  return body;
}

// Explains a failed request. The health probe still responds when another shard is stalled, and names that shard.
export async function diagnose(error) {
  if (error instanceof ApiError) return { label: "Unavailable", reason: `The broker reports: ${error.message}.` };
  try {
    const response = await fetch("health", { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const text = (await response.text()).trim();
    if (text.endsWith("stalled")) return { label: "Stalled", reason: `The ${text}.` };
  } catch {
    // The broker is down, which the result below says.
  }
  return { label: "Unreachable", reason: "The broker does not respond." };
}

// Calls `task` now and then `intervalMs` after each call has ended, except while the tab is hidden. Returns a function
// that stops the calls.
export function repeat(task, intervalMs) {
  let stopped = false;
  async function run() {
    if (stopped) return;
    try {
      if (!document.hidden) await task();
    } finally {
      setTimeout(run, intervalMs);
    }
  }
  run();
  return () => {
    stopped = true;
  };
}
