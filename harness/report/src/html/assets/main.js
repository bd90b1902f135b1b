// The entry point: loads the run, mounts each plot, and opens the tab that best explains the
// result.

import { firstAnomaly } from "./anomalies.js";
import { defaultAxisName, hasEventOrder } from "./axis.js";
import { onPrint } from "./canvas.js";
import { build } from "./dom.js";
import { mountDiagram } from "./diagram.js";
import { showCause, showExcerpt, showFirstOperations } from "./navigation.js";
import { isMessageEvent } from "./events.js";
import { mountFindings, proofTab } from "./findings.js";
import { mountLatency } from "./latency.js";
import { mountLinks } from "./links.js";
import { mountMatrix } from "./matrix.js";
import { loadRun } from "./model.js";
import { mountNetwork } from "./network.js";
import { mountOperations } from "./operations.js";
import { hasPaths } from "./path.js";
import { mountPropagation } from "./propagation.js";
import { mountCopyButton, mountTabs, tabIds } from "./tabs.js";
import { escapeText } from "./text.js";
import { mountTopology } from "./topology.js";
import { formatHash, parseHash, view } from "./view.js";

/** The plots, as `[id, hasData(run), mount(run, container)]`. `template.rs` places them in tabs. */
const PLOTS = [
  ["diagram", () => true, mountDiagram],
  ["propagation", (run) => hasPaths(run) && run.propagation.timing !== null, mountPropagation],
  ["matrix", (run) => run.propagation?.values.count > 0, mountMatrix],
  ["clients", (run) => run.operations.count > 0, mountOperations],
  ["latency", (run) => run.operations.count > 0, mountLatency],
  ["rates", (run) => run.messages.count > 0, mountNetwork],
  ["links", (run) => run.messages.count > 0, mountLinks],
  ["topology", (run) => run.uptimes.length > 1, mountTopology],
];

async function start() {
  const root = document.documentElement;
  const status = document.getElementById("status");
  root.classList.add("tabbed");
  status.textContent = "Loading messages…";
  mountCopyButton();
  onPrint(() => document.querySelectorAll("section > details:not(.further)").forEach((details) => (details.open = true)));

  let run;
  try {
    run = await loadRun();
  } catch (error) {
    root.classList.remove("tabbed");
    status.textContent = `Diagrams and charts cannot be shown: ${escapeText(error.message)}. The report needs a browser from 2024 or later, or the file may be truncated.`;
    console.error(error);
    return;
  }

  for (const [id, hasData] of PLOTS) document.getElementById(id).hidden = !hasData(run);
  const plots = PLOTS.filter(([, hasData]) => hasData(run));
  mountTabs(run);
  mountFindings(run);
  showAnswer(run);
  syncWithUrl(run);

  for (const [id, , mount] of plots) {
    mountPlot(run, document.getElementById(id), mount);
    // Yield to the event loop, so that the page stays responsive.
    await new Promise((resolve) => setTimeout(resolve));
  }
  status.textContent = "";
  requestAnimationFrame(() => (document.body.dataset.ready = "true"));
}

/**
 * Opens the evidence for the first cause. If there is none, opens the flame graph, or else the tab
 * of values or of operations.
 */
function showAnswer(run) {
  view.setEnd(run.end);
  view.charts.setEnd(run.end);
  view.setColumnTimes(run.events.columnTimes);
  view.setAxis(defaultAxisName(run));

  const anomaly = firstAnomaly(run);
  if (anomaly >= 0) {
    showCause(run, anomaly);
    view.setTab(proofTab(run, anomaly));
    return;
  }

  showFirstOperations(run);
  if (tabIds().includes("flame")) view.setTab("flame");
  else if (run.propagation?.values.count > 0) view.setTab("values");
  else view.setTab(run.operations.count > 0 ? "operations" : "timeline");
}

/** Mounts one plot. A plot that throws shows the error and does not affect the others. */
function mountPlot(run, container, mount) {
  try {
    mount(run, container);
  } catch (error) {
    container.replaceChildren(build("p", { class: "failure" }, `This plot cannot be shown: ${escapeText(error.message)}`));
    console.error(error);
  }
}

/** Shows the view that a URL fragment describes, if it describes one. */
function showFragment(run, fragment) {
  const requested = parseHash(fragment);
  if (!requested) return;

  const { row, value, node, operation, event, anomaly, excerpt = -1, time = NaN } = requested.selection;
  if (tabIds().includes(requested.tab)) view.setTab(requested.tab);
  showExcerpt(run, excerpt);
  if (requested.window) view.setWindow(requested.window.from, requested.window.to);
  else view.reset();

  const events = hasEventOrder(run) ? requested.events : null;
  if (events) view.order.setWindow(events.from, events.to);
  view.setAxis(events ? "order" : "time");

  const hasDetails = event < run.events.count && !isMessageEvent(run.events.kind[event]);
  view.select({
    row: validIndex(row, run.messages.count),
    value: validIndex(value, run.propagation?.values.count ?? 0),
    node: validIndex(node, run.endpoints.length),
    operation: validIndex(operation, run.operations.count),
    anomaly: anomaly < run.report.anomalies?.length ? anomaly : firstAnomaly(run),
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
 * button returns to the previous tab or message. The view with which the page opens has no fragment.
 */
function syncWithUrl(run) {
  const opening = formatHash(view);
  const currentStep = () => `${view.tab} ${view.selection.row}`;
  let lastStep = currentStep();

  const readUrl = () => {
    showFragment(run, location.hash || opening);
    lastStep = currentStep();
  };
  const writeUrl = () => {
    const fragment = formatHash(view);
    const isNewStep = currentStep() !== lastStep;
    lastStep = currentStep();
    if (fragment === (location.hash.slice(1) || opening)) return;
    try {
      history[isNewStep ? "pushState" : "replaceState"](null, "", `#${fragment}`);
    } catch {
      // Browsers rate-limit history updates. The next update will catch up.
    }
  };

  if (location.hash) readUrl();
  addEventListener("popstate", readUrl);
  for (const event of ["window", "diagram", "select", "tab"]) view.on(event, writeUrl);
}

if (typeof document !== "undefined") start();
