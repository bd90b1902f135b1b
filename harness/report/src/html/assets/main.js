// The entry point: loads the run, mounts each plot, and opens the tab that best explains the
// result.

import { syncWithUrl } from "./address.js";
import { firstAnomaly } from "./anomalies.js";
import { defaultAxisName } from "./axis.js";
import { onPrint } from "./canvas.js";
import { build } from "./dom.js";
import { mountDiagram } from "./diagram.js";
import { showCause, showFirstOperations } from "./navigation.js";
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
import { fitLeftMargin } from "./timeline.js";
import { view } from "./view.js";

const MIN_RELOAD_MS = 5000;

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
  fitLeftMargin(run);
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
  if (run.inProgress && location.protocol !== "file:") reloadLater();
}

/**
 * Loads the page again, because a report cannot ask the server whether its run has ended. The
 * address keeps the view. A large report waits longer, and loads for at most a tenth of the time.
 */
function reloadLater() {
  setTimeout(() => location.reload(), Math.max(MIN_RELOAD_MS, 10 * performance.now()));
}

/**
 * Opens the evidence for the first cause. If there is none, opens the anomalies without a cause, the
 * flame graph, or else the tab of values or of operations.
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
  if (tabIds().includes("anomalies")) view.setTab("anomalies");
  else if (tabIds().includes("flame")) view.setTab("flame");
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

if (typeof document !== "undefined") start();
