// Starts the page: reads the run, mounts each part, makes the evidence lead to its moment.

import { build } from "./elements.js";
import { mountDiagram } from "./diagram.js";
import { followElement, lookAt, toDiagram } from "./focus.js";
import { mountLatency } from "./latency.js";
import { mountLinks } from "./links.js";
import { mountMatrix } from "./matrix.js";
import { loadRun } from "./model.js";
import { mountNetwork } from "./network.js";
import { mountOperations } from "./operations.js";
import { mountPropagation } from "./propagation.js";
import { visible } from "./text.js";
import { mountTopology } from "./topology.js";
import { hashOf, readHash, view } from "./view.js";

/** The parts of the page: where they stand (`shell.rs` has the same), whether the run has any of it, what draws it. */
const PARTS = [
  ["diagram", () => true, mountDiagram],
  ["propagation", hasElements, mountPropagation],
  ["matrix", hasElements, mountMatrix],
  ["operations", (run) => run.operations.count > 0, mountOperations],
  ["latency", (run) => run.operations.count > 0, mountLatency],
  ["network", (run) => run.messages.count > 0, mountNetwork],
  ["links", (run) => run.messages.count > 0, mountLinks],
  ["topology", (run) => run.lives.length > 1, mountTopology],
];

function hasElements(run) {
  return run.spread?.elements.count > 0;
}

async function start() {
  const status = document.getElementById("status");
  status.textContent = "Reading the messages…";
  let run;
  try {
    run = await loadRun();
  } catch (error) {
    status.textContent = `Diagrams and charts cannot be shown: ${visible(error.message)}. This browser may be too old (2023), or the file was cut short.`;
    console.error(error);
    return;
  }
  view.setEnd(run.end);
  followAddress(run);
  for (const moment of document.querySelectorAll("button.moment")) moment.addEventListener("click", () => show(run, moment));
  let went = false;
  for (const kind of ["wheel", "touchmove"]) addEventListener(kind, () => (went = true), { once: true, passive: true });
  for (const [id, has, mount] of PARTS) {
    // The page stays usable meanwhile.
    await new Promise((next) => setTimeout(next));
    mountPart(run, id, has, mount);
  }
  // Who followed a link meanwhile is where its part was then.
  if (!went) document.querySelector(":target")?.scrollIntoView();
  followContents(document.querySelector("nav"));
  status.textContent = "";
  document.body.dataset.ready = "true";
}

/** A part that fails says so in its place, and the others go on. One that has nothing to show goes, and the way to it. */
function mountPart(run, id, has, mount) {
  const section = document.getElementById(id);
  const container = section.querySelector(".plot");
  if (!has(run)) {
    section.hidden = true;
    document.querySelector(`nav a[href="#${id}"]`)?.remove();
    return;
  }
  try {
    mount(run, container);
  } catch (error) {
    container.replaceChildren(build("p", { class: "failure" }, `This part cannot be shown: ${visible(error.message)}`));
    console.error(error);
  }
}

/** Shows what a piece of evidence is about. */
function show(run, button) {
  const { time, node, element } = button.dataset;
  const anomaly = button.closest("li.anomaly")?.dataset.index;
  const end = node === undefined ? -1 : run.endOf(node);
  const known = anomaly === undefined ? -1 : run.anomalyElement(Number(anomaly));
  const index = known < 0 && element !== undefined && run.spread ? run.spread.indexOf(element) : known;
  view.clear();
  if (index >= 0) followElement(run, index, end);
  else {
    view.reset();
    view.zoom(0.2, Number(time ?? 0));
    lookAt(Number(time ?? 0));
    view.select({ node: end });
    toDiagram();
  }
}

/** The address says what is looked at: a moment can be sent to somebody else, and the browser's way back leads to the message before. */
function followAddress(run) {
  const within = (number, count) => (number < count ? number : -1);
  const take = () => {
    const asked = location.hash === "" ? { selection: {} } : readHash(location.hash);
    if (!asked) return;
    const { row = -1, element = -1, node = -1, operation = -1, time = NaN } = asked.selection;
    if (asked.window) view.setWindow(asked.window.from, asked.window.to);
    else view.reset();
    view.select({
      row: within(row, run.messages.count),
      element: within(element, run.spread?.elements.count ?? 0),
      node: within(node, run.ends.length),
      operation: within(operation, run.operations.count),
      time,
    });
  };
  let shown = view.selection.row;
  const write = () => {
    const hash = hashOf(view);
    const isOther = view.selection.row !== shown;
    shown = view.selection.row;
    if (hash === location.hash.slice(1) || (hash === "" && !readHash(location.hash))) return;
    try {
      history[isOther ? "pushState" : "replaceState"](null, "", `#${hash}`);
    } catch {
      // Browsers refuse more than so many changes a second; the next one will do.
    }
  };
  take();
  addEventListener("popstate", take);
  view.on("window", write);
  view.on("select", write);
}

/** Marks the link to the part that is being read: the last one that begins where links lead, or above. */
function followContents(nav) {
  const links = [...nav.querySelectorAll('a[href^="#"]')];
  const partOf = (link) => document.querySelector(link.getAttribute("href"));
  const mark = () => {
    const current = links.findLast((link) => partOf(link).getBoundingClientRect().top < 2 * nav.offsetHeight) ?? links[0];
    if (current.hasAttribute("aria-current")) return;
    for (const link of links) link.toggleAttribute("aria-current", link === current);
    // Along the bar alone: the page itself must stay where it is.
    nav.scrollLeft = current.offsetLeft - nav.clientWidth / 2;
  };
  addEventListener("scroll", () => requestAnimationFrame(mark), { passive: true });
  mark();
}

if (typeof document !== "undefined") start();
