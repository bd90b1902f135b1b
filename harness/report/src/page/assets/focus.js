// Looking at something: it is selected, and the window goes there.

import { pathOf, tellingRow, windowOf } from "./path.js";
import { view } from "./view.js";

/** Follows an element, from its beginning to what became of it; `node` is the one it is about, if any. */
export function followElement(run, element, node = -1) {
  const path = pathOf(run, element);
  const row = node >= 0 ? tellingRow(run, path, node) : -1;
  const { sent, ended } = run.messages;
  const { from, to } = windowOf(run, path, row >= 0 ? [sent[row], ended[row]] : []);
  view.select({ element, node, row, operation: -1, time: NaN });
  view.setWindow(from, to);
  toDiagram();
}

/** Goes to the diagram, unless it is in sight. What is chosen is told in a drawer below: the tracks need the room above it. */
export function toDiagram() {
  const strip = document.querySelector("#diagram .overview");
  const { top } = strip.getBoundingClientRect();
  if (top > 0 && top < innerHeight / 3) return;
  strip.scrollIntoView({ block: "start" });
  const title = document.getElementById("diagram-title");
  title.tabIndex = -1;
  title.focus({ preventScroll: true });
}

/** Chooses a message; the window moves if the message is not in it, and widens if it is too long. */
export function chooseMessage(run, row) {
  const { sent, ended } = run.messages;
  const end = Number.isNaN(ended[row]) ? sent[row] : ended[row];
  view.select({ row, operation: -1 });
  bringIntoSight(sent[row], end);
}

/** Chooses an operation. */
export function chooseOperation(run, operation) {
  const { invoked, completed, node } = run.operations;
  const [from, to] = [invoked[operation], completed[operation]];
  view.select({ operation, node: node[operation], row: -1, time: from });
  bringIntoSight(from, Number.isNaN(to) ? from : to);
}

/** Shows a moment, and as much around it as is shown now. */
export function lookAt(time) {
  const half = (view.window.to - view.window.from) / 2;
  view.select({ time });
  view.setWindow(time - half, time + half);
}

function bringIntoSight(from, to) {
  const { window } = view;
  if (from >= window.from && to <= window.to) return;
  const half = Math.max(window.to - window.from, (to - from) * 1.6) / 2;
  view.setWindow((from + to) / 2 - half, (from + to) / 2 + half);
}
