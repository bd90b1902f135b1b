// Keeps the view and the URL fragment in sync, so that a view survives a reload and can be shared as
// a link, and the back button returns to the previous tab, anomaly, value, filter, zoom or message.

import { firstAnomaly } from "./anomalies.js";
import { hasEventOrder } from "./axis.js";
import { isMessageEvent } from "./events.js";
import { showExcerpt } from "./navigation.js";
import { tabIds } from "./tabs.js";
import { formatHash, parseHash, view } from "./view.js";

/**
 * The shortest time between two changes of the same history entry, in milliseconds. Browsers ignore
 * changes after 200 in ten seconds, which a drag would soon reach.
 */
const REPLACE_INTERVAL_MS = 60;

/** The keys that step through the events of a list or the messages of a track. */
const STEPPING_KEYS = /^(Arrow|Page|Home$|End$)/;

/** Starts to follow the URL, and to update it. The view with which the page opens has no fragment. */
export function syncWithUrl(run) {
  const opening = formatHash(view);
  let last = currentPlace();
  /** The view that the current entry of the history had when the user got there. */
  let arrival = opening;
  let isStepping = false;
  /** The fragment that is waiting to replace the current one, or null. */
  let pending = null;

  const write = (method, fragment) => {
    if (fragment === (location.hash.slice(1) || opening)) return;
    try {
      // The state tells the entries that we have added from the one with which the page opened.
      history[method](method === "pushState" || history.state, "", `#${fragment}`);
    } catch {
      // Some browsers throw when they limit the rate of changes. The next update will catch up.
    }
  };
  const flush = () => {
    if (pending !== null) write("replaceState", pending);
    pending = null;
  };

  const readUrl = () => {
    pending = null;
    showFragment(run, location.hash || opening);
    last = currentPlace();
    arrival = formatHash(view);
  };
  const writeUrl = () => {
    const place = currentPlace();
    const leavesOpening = !history.state && formatHash(view) !== arrival;
    const isNewEntry = leavesOpening || place.subject !== last.subject || (place.row !== last.row && !isStepping);
    last = place;
    if (isNewEntry) {
      flush();
      write("pushState", formatHash(view));
      return;
    }

    if (pending === null) setTimeout(flush, REPLACE_INTERVAL_MS);
    pending = formatHash(view);
  };

  if (location.hash) readUrl();
  addEventListener("popstate", readUrl);
  addEventListener("keydown", (event) => (isStepping = STEPPING_KEYS.test(event.key)), { capture: true });
  addEventListener("pointerdown", () => (isStepping = false), { capture: true });
  for (const event of ["window", "diagram", "charts", "select", "settings", "tab"]) view.on(event, writeUrl);
}

/** Returns the parts of the view whose change deserves a new entry in the browser's history. */
function currentPlace() {
  const { anomaly, excerpt, value, row } = view.selection;
  const { endpoint, type, search } = view.settings;
  const diagram = view.axis === "order" ? view.order : view;
  // A search gets one entry, and not one for each letter. Likewise, a zoom gets one for all its steps.
  const subject = [view.tab, anomaly, excerpt, value, endpoint, type, search !== "", diagram.isZoomed, view.charts.isZoomed];
  return { subject: subject.join(), row };
}

/** Shows the view that a URL fragment describes, if it describes one. */
function showFragment(run, fragment) {
  const requested = parseHash(fragment);
  if (!requested) return;

  const { row, value, node, operation, event, anomaly, excerpt = -1, isolated, time = NaN } = requested.selection;
  const values = run.propagation?.values.count ?? 0;
  if (tabIds().includes(requested.tab)) view.setTab(requested.tab);
  showExcerpt(run, excerpt, validIndex(isolated, values));
  if (requested.window) view.setWindow(requested.window.from, requested.window.to);
  else view.reset();
  if (requested.charts) view.charts.setWindow(requested.charts.from, requested.charts.to);
  else view.charts.reset();

  const events = hasEventOrder(run) ? requested.events : null;
  if (events) view.order.setWindow(events.from, events.to);
  view.setAxis(events ? "order" : "time");

  // A followed value may belong to none of several causes.
  const defaultAnomaly = value >= 0 && run.report.causes.length > 1 ? -1 : firstAnomaly(run);
  const hasDetails = event < run.events.count && !isMessageEvent(run.events.kind[event]);
  view.select({
    row: validIndex(row, run.messages.count),
    value: validIndex(value, values),
    node: validIndex(node, run.endpoints.length),
    operation: validIndex(operation, run.operations.count),
    anomaly: anomaly < run.report.anomalies?.length ? anomaly : defaultAnomaly,
    event: hasDetails ? event : -1,
    time,
  });

  const { settings } = requested;
  view.set({ ...settings, endpoint: validIndex(settings.endpoint, run.endpoints.length), type: validIndex(settings.type, run.kinds.length) });
}

/** Returns `index`, or -1 if it is undefined or not below `count`. */
function validIndex(index, count) {
  return index < count ? index : -1;
}
