// Keeps the `#live` element up to date by polling the current page.
"use strict";

const live = document.getElementById("live");
const connection = document.getElementById("connection");

async function refresh() {
  const start = performance.now();
  try {
    if (!document.hidden) {
      const page = await (await fetch(location.href)).text();
      const fresh = new DOMParser().parseFromString(page, "text/html").getElementById("live");
      connection.textContent = "";
      // The page of a finished run has no `#live` element, so load that page in full.
      if (!fresh) return location.reload();
      if (fresh.innerHTML !== live.innerHTML) live.innerHTML = fresh.innerHTML;
    }
  } catch {
    connection.textContent = "connection lost; retrying";
  }
  // Back off for large runs, so that the server spends at most a tenth of its time on this page.
  setTimeout(refresh, Math.max(1000, 10 * (performance.now() - start)));
}

if (live) setTimeout(refresh, 1000);
