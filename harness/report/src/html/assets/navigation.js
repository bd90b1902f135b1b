// Navigation: selects a value, message, operation or time, and moves the window to it.

import { valuePath, mostRelevantRow, pathWindow } from "./path.js";
import { view } from "./view.js";

/** Follows a value and shows its whole path. `node` is the node of interest, or -1. */
export function followValue(run, value, node = -1) {
  const path = valuePath(run, value);
  const row = node >= 0 ? mostRelevantRow(run, path, node) : -1;
  const { sent, endTime } = run.messages;
  const { from, to } = pathWindow(run, path, row >= 0 ? [sent[row], endTime[row]] : []);
  view.select({ value, node, row, operation: -1, time: NaN });
  view.setWindow(from, to);
  scrollToDiagram();
}

/** Scrolls the diagram to the top of the viewport, which leaves room for the panel below it. */
export function scrollToDiagram() {
  const minimap = document.querySelector("#diagram .overview");
  const { top } = minimap.getBoundingClientRect();
  if (top > 0 && top < innerHeight / 3) return;
  minimap.scrollIntoView({ block: "start" });
  const title = document.getElementById("diagram-title");
  title.tabIndex = -1;
  title.focus({ preventScroll: true });
}

/** Selects a message, and moves or widens the window if needed to show it. */
export function selectMessage(run, row) {
  const { sent, endTime } = run.messages;
  const end = Number.isNaN(endTime[row]) ? sent[row] : endTime[row];
  view.select({ row, operation: -1 });
  ensureVisible(sent[row], end);
}

/** Selects an operation, and moves or widens the window if needed to show it. */
export function selectOperation(run, operation) {
  const { invoked, completed, node } = run.operations;
  const [from, to] = [invoked[operation], completed[operation]];
  view.select({ operation, node: node[operation], row: -1, time: from });
  ensureVisible(from, Number.isNaN(to) ? from : to);
}

/** Selects `time` and centers the window on it without zooming. */
export function centerOnTime(time) {
  const half = (view.window.to - view.window.from) / 2;
  view.select({ time });
  view.setWindow(time - half, time + half);
}

function ensureVisible(from, to) {
  const { window } = view;
  if (from >= window.from && to <= window.to) return;
  const half = Math.max(window.to - window.from, (to - from) * 1.6) / 2;
  view.setWindow((from + to) / 2 - half, (from + to) / 2 + half);
}
