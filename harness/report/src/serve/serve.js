// Keeps `#live` up to date: asks for this page again and takes what it has there now.
"use strict";

const live = document.getElementById("live");
const connection = document.getElementById("connection");

async function look() {
  const begun = performance.now();
  try {
    if (!document.hidden) {
      const page = await (await fetch(location.href)).text();
      const fresh = new DOMParser().parseFromString(page, "text/html").getElementById("live");
      connection.textContent = "";
      // A run that is over has a page of its own.
      if (!fresh) return location.reload();
      if (fresh.innerHTML !== live.innerHTML) live.innerHTML = fresh.innerHTML;
    }
  } catch {
    connection.textContent = "no connection; trying again";
  }
  // However long a run is, reading it takes a tenth of the time at most.
  setTimeout(look, Math.max(1000, 10 * (performance.now() - begun)));
}

if (live) setTimeout(look, 1000);
