// Keeps the `#live` element up to date by polling the current page. On the page that asks for a
// login, notes where that login should lead.
"use strict";

const live = document.getElementById("live");
const connection = document.getElementById("connection");

/**
 * Makes the node `old` equal to `fresh`, and keeps as much of it as possible. Replacing it would
 * lose the reader's focus, selection and scroll position.
 */
function update(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (!old.cloneNode().isEqualNode(fresh.cloneNode())) {
    old.replaceWith(fresh);
    return;
  }

  // Children correspond by their ids, and those without an id by their order.
  const freshIds = new Set(Array.from(fresh.children, (child) => child.id));
  for (const child of [...old.children]) {
    if (child.id && !freshIds.has(child.id)) child.remove();
  }
  const children = [...fresh.childNodes];
  for (const [index, child] of children.entries()) {
    const current = old.childNodes[index] ?? null;
    if (current && current.id === child.id) update(current, child);
    else old.insertBefore(child, current);
  }
  while (old.childNodes.length > children.length) old.lastChild.remove();
}

/** Loads the page again, and starts at its top, which has the verdict. */
function showVerdict() {
  history.scrollRestoration = "manual";
  scrollTo(0, 0);
  location.reload();
}

async function refresh() {
  const start = performance.now();
  try {
    if (!document.hidden) {
      const page = await (await fetch(location.href)).text();
      const fresh = new DOMParser().parseFromString(page, "text/html").getElementById("live");
      connection.textContent = "";
      // The page of a finished run has no `#live` element, so load that page in full.
      if (!fresh) return showVerdict();
      update(live, fresh);
    }
  } catch {
    connection.textContent = "The server has stopped. Run “swelkie serve” again, and open the URL that it prints.";
  }
  // Back off for large runs, so that the server spends at most a tenth of its time on this page.
  setTimeout(refresh, Math.max(1000, 10 * (performance.now() - start)));
}

/**
 * Notes this page's address for ten minutes, in the cookie that `token.rs` reads. The server cannot
 * do that, because it never sees the fragment, which holds the view of a report.
 */
function noteWantedPage() {
  const url = new URL(location.href);
  url.searchParams.delete("token");
  document.cookie = `swelkie-wanted=${encodeURIComponent(url)}; Max-Age=600; SameSite=Lax; Path=/`;
}

if (live) setTimeout(refresh, 1000);
if (document.getElementById("login") && location.pathname !== "/") noteWantedPage();
