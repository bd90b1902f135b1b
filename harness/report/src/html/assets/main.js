// The entry point: loads the run, mounts each section, and links anomalies to the diagram.

import { defaultAxisName, hasEventOrder } from "./axis.js";
import { onPrint } from "./canvas.js";
import { build } from "./dom.js";
import { mountDiagram } from "./diagram.js";
import { followValue, showAnomaly, showExcerpt, showOpeningEvents } from "./navigation.js";
import { isMessageEvent } from "./events.js";
import { mountLatency } from "./latency.js";
import { mountLinks } from "./links.js";
import { mountMatrix } from "./matrix.js";
import { loadRun } from "./model.js";
import { mountNetwork } from "./network.js";
import { mountOperations } from "./operations.js";
import { mountPropagation } from "./propagation.js";
import { escapeText } from "./text.js";
import { mountTopology } from "./topology.js";
import { formatHash, parseHash, view } from "./view.js";

/**
 * The interactive sections, as `[id, hasData(run), mount(run, container, openingEvent)]`. See
 * `template.rs`.
 */
const SECTIONS = [
  ["diagram", () => true, mountDiagram],
  ["propagation", hasValues, mountPropagation],
  ["matrix", hasValues, mountMatrix],
  ["operations", (run) => run.operations.count > 0, mountOperations],
  ["latency", (run) => run.operations.count > 0, mountLatency],
  ["network", (run) => run.messages.count > 0, mountNetwork],
  ["links", (run) => run.messages.count > 0, mountLinks],
  ["topology", (run) => run.uptimes.length > 1, mountTopology],
];

function hasValues(run) {
  return run.propagation?.values.count > 0;
}

async function start() {
  openSectionsOnDemand();

  const status = document.getElementById("status");
  status.textContent = "Loading messages…";
  let run;
  try {
    run = await loadRun();
  } catch (error) {
    status.textContent = `Diagrams and charts cannot be shown: ${escapeText(error.message)}. The report needs a browser from 2023 or later, or the file may be truncated.`;
    console.error(error);
    return;
  }

  view.setEnd(run.end);
  view.setColumnTimes(run.events.columnTimes);
  view.setAxis(defaultAxisName(run));
  const openingEvent = showOpeningEvents(run);
  view.markInitial();
  syncWithUrl(run);
  for (const button of document.querySelectorAll("button.jump")) button.addEventListener("click", () => jumpToTarget(run, button));

  let userScrolled = false;
  for (const kind of ["wheel", "touchmove"]) addEventListener(kind, () => (userScrolled = true), { once: true, passive: true });
  for (const [id, hasData, mount] of SECTIONS) {
    // Yield to the event loop, so that the page stays responsive.
    await new Promise((resolve) => setTimeout(resolve));
    mountSection(run, id, hasData, (container) => mount(run, container, openingEvent));
  }

  // Mounting shifts the layout, so scroll back to the section of a link that was followed
  // meanwhile.
  if (!userScrolled) document.querySelector(":target")?.scrollIntoView();
  highlightCurrentSection(document.querySelector("nav"));
  status.textContent = "";
  document.body.dataset.ready = "true";
}

/** Opens a collapsed section when a link leads to it, and all sections before printing. */
function openSectionsOnDemand() {
  openSection(document.querySelector(":target"));
  for (const link of document.querySelectorAll("nav a")) {
    link.addEventListener("click", () => openSection(document.querySelector(link.hash)));
  }
  onPrint(() => document.querySelectorAll("main > section").forEach(openSection));
}

function openSection(section) {
  section?.querySelector(":scope > details")?.setAttribute("open", "");
}

/**
 * Mounts one section. A section without data is hidden, along with its navigation link. A section
 * that throws shows the error and does not affect the others.
 */
function mountSection(run, id, hasData, mount) {
  const section = document.getElementById(id);
  const container = section.querySelector(".plot");
  if (!hasData(run)) {
    section.hidden = true;
    document.querySelector(`nav a[href="#${id}"]`)?.remove();
    return;
  }
  try {
    mount(container);
  } catch (error) {
    container.replaceChildren(build("p", { class: "failure" }, `This section cannot be shown: ${escapeText(error.message)}`));
    console.error(error);
  }
}

/** Shows the value, node or time that the button of an anomaly or violation refers to. */
function jumpToTarget(run, button) {
  const { time, node, value } = button.dataset;
  const anomaly = button.dataset.anomaly;
  const endpoint = node === undefined ? -1 : run.endpointIndex(node);

  let valueIndex = run.anomalyValue(Number(anomaly));
  if (valueIndex < 0 && value !== undefined && run.propagation) valueIndex = run.propagation.indexOf(value);

  view.clear();
  if (valueIndex >= 0) followValue(run, valueIndex, endpoint);
  else showAnomaly(run, run.report.anomalies?.[anomaly] ?? { time_ns: Number(time ?? 0), node }, endpoint);
}

/** Shows the view that the URL fragment describes. Ignores the fragment of a section. */
function readUrl(run) {
  const requested = location.hash === "" ? { selection: {} } : parseHash(location.hash);
  if (!requested) return;

  showExcerpt(run, requested.selection.anomaly ?? view.initial.anomaly);
  if (requested.window) view.setWindow(requested.window.from, requested.window.to);
  else view.reset();

  // Without a window of its own, the event order follows the time window.
  const events = requested.events ?? (requested.window ? null : view.initial.events);
  if (events) view.order.setWindow(events.from, events.to);
  if (hasEventOrder(run)) view.setAxis(requested.axis ?? view.initial.axis);

  const { row, value, node, operation, event, time = NaN } = requested.selection;
  const hasDetails = event < run.events.count && !isMessageEvent(run.events.kind[event]);
  view.select({
    row: validIndex(row, run.messages.count),
    value: validIndex(value, run.propagation?.values.count ?? 0),
    node: validIndex(node, run.endpoints.length),
    operation: validIndex(operation, run.operations.count),
    event: hasDetails ? event : -1,
    time,
  });
}

/** Returns `index`, or -1 if it is undefined or not below `count`. */
function validIndex(index, count) {
  return index < count ? index : -1;
}

/**
 * Keeps the view and the URL fragment in sync, so that a view can be shared as a link and the back
 * button returns to the previously selected message.
 */
function syncWithUrl(run) {
  let lastRow = view.selection.row;
  const writeUrl = () => {
    const hash = formatHash(view);
    const rowChanged = view.selection.row !== lastRow;
    lastRow = view.selection.row;
    if (hash === location.hash.slice(1) || (hash === "" && !parseHash(location.hash))) return;
    try {
      history[rowChanged ? "pushState" : "replaceState"](null, "", `#${hash}`);
    } catch {
      // Browsers rate-limit history updates. The next update will catch up.
    }
  };

  readUrl(run);
  addEventListener("popstate", () => readUrl(run));
  for (const event of ["window", "diagram", "select"]) view.on(event, writeUrl);
}

/** Highlights the navigation link of the section that is at the top of the viewport. */
function highlightCurrentSection(nav) {
  const links = [...nav.querySelectorAll('a[href^="#"]')];
  const targetSection = (link) => document.querySelector(link.getAttribute("href"));
  const update = () => {
    const current = links.findLast((link) => targetSection(link).getBoundingClientRect().top < 2 * nav.offsetHeight) ?? links[0];
    if (current.hasAttribute("aria-current")) return;
    for (const link of links) link.toggleAttribute("aria-current", link === current);
    // Scroll only the navigation bar. `scrollIntoView` would also move the page.
    nav.scrollLeft = current.offsetLeft - nav.clientWidth / 2;
  };
  addEventListener("scroll", () => requestAnimationFrame(update), { passive: true });
  update();
}

if (typeof document !== "undefined") start();
