// Connects the causes and violations that `findings.rs` renders to the tabs that show them.

import { exampleValue } from "./anomalies.js";
import { operationList } from "./details.js";
import { CELLS, cellState } from "./matrix.js";
import { showAnomaly, showCause, showIncident } from "./navigation.js";
import { hasPaths, valuePath } from "./path.js";
import { pathPanel } from "./path-panel.js";
import { escapeText, unescapeJson } from "./text.js";
import { view } from "./view.js";

const anomalyElement = (index) => document.getElementById(`anomaly-${index}`);
const linkedAnomaly = (link) => Number(link.hash.slice("#anomaly-".length));

/** Returns the id of the tab with the picture that proves the anomaly with this index. */
export function proofTab(run, index) {
  if (anomalyElement(index).classList.contains("traffic") && run.messages.count > 0) return "network";

  const value = run.anomalyValue(index);
  if (value >= 0) {
    const isMissing = run.uptimes.some((_, node) => cellState(run, node, value) === CELLS.missing);
    if (isMissing) return "values";
    if (hasPaths(run)) return "timeline";
  }

  const hasEvidence = anomalyElement(index).querySelector("figure, .quoted") !== null;
  return hasEvidence || !isLocated(run, index) ? "anomalies" : "timeline";
}

/** Returns true if the timeline can show the anomaly with this index. */
function isLocated(run, index) {
  return run.report.anomalies[index].time_ns != null || (hasPaths(run) && (run.anomalyValue(index) >= 0 || exampleValue(run, index) >= 0));
}

/** Makes the causes, their examples and the violations selectable. */
export function mountFindings(run) {
  // The anomaly that the user has picked from a list. Any other anomaly stands for its cause.
  let picked = -1;
  const show = (index) => (index === picked ? showAnomaly(run, index) : showCause(run, index));
  const select = (index) => {
    show(index);
    // A user who is reading the timeline stays there.
    if (view.tab !== "timeline" || !isLocated(run, index)) view.setTab(proofTab(run, index));
  };

  for (const cause of document.querySelectorAll(".cause")) {
    cause.addEventListener("click", (event) => {
      // A click anywhere in a cause that is not selected follows the cause's link.
      const link = event.target.closest("a[href]") ?? cause.querySelector(".cause:not(.current) > a[href]");
      if (!link) return;
      event.preventDefault();
      picked = link.closest("li") ? linkedAnomaly(link) : -1;
      select(linkedAnomaly(link));
    });
    cause.querySelector(".jump").addEventListener("click", () => {
      if (view.selection.anomaly >= 0) show(view.selection.anomaly);
      revealTimeline();
    });
  }

  for (const button of document.querySelectorAll(".violation .jump")) {
    button.addEventListener("click", () => {
      const { kind, time, node } = button.dataset;
      showIncident(run, { kind, time_ns: Number(time), node }, -1);
      revealTimeline();
    });
  }
  // Show the text in a quoted message as the timeline does.
  for (const quote of document.querySelectorAll(":is(.violation, .cause, .anomaly, #warnings) p > code")) {
    quote.textContent = escapeText(unescapeJson(quote.textContent), Infinity);
  }
  // A figure already shows the operations of its anomaly.
  for (const [index, anomaly] of run.report.anomalies.entries()) {
    const element = anomalyElement(index);
    if (element && !element.querySelector("figure") && anomaly.operations?.length > 0) {
      element.append(operationList(run, anomaly, () => openInTimeline(run, index)));
    }

    // The checker has not described an example that it only counted, so show the example's path.
    const example = exampleValue(run, index);
    if (example >= 0 && example !== run.anomalyValue(index) && hasPaths(run)) element.append(examplePath(run, index));
  }
  view.on("select", () => markSelectedAnomaly(run));
}

/** Builds the path of the example of the cause that this anomaly leads. Its links open the timeline. */
function examplePath(run, index) {
  const panel = pathPanel(run, valuePath(run, exampleValue(run, index)));
  panel.addEventListener("click", (event) => event.target.matches("button") && revealTimeline());
  return panel;
}

function openInTimeline(run, index) {
  showAnomaly(run, index);
  revealTimeline();
}

/** Opens the timeline, and scrolls to it. On a narrow screen, it lies below the explanations. */
function revealTimeline() {
  view.setTab("timeline");
  // The view shows the tab in the next frame, before this callback runs.
  requestAnimationFrame(() => document.getElementById("timeline").scrollIntoView());
}

/** Expands the cause of the selected anomaly, and shows the anomaly in its tab. */
function markSelectedAnomaly(run) {
  const index = view.selection.anomaly;
  const element = anomalyElement(index);
  for (const other of document.querySelectorAll(".cause.current, .cause .current")) other.classList.remove("current");
  // Without a selection, the tab of anomalies keeps the last one.
  if (!element) return;

  const links = [...document.querySelectorAll(`.cause a[href="#${element.id}"]`)];
  const cause = links[0].closest(".cause");
  const previous = document.querySelector(".anomaly.current");
  previous?.classList.remove("current");
  for (const current of [element, cause, ...links]) current.classList.add("current");

  if (element !== previous) element.closest("details")?.setAttribute("open", "");
  cause.querySelector(".jump").hidden = !isLocated(run, index);
}
