// Tests the shared view state and the text formatting functions.

import assert from "node:assert/strict";
import { test } from "node:test";
import { messageArrow } from "../../src/html/assets/arrows.js";
import { fitText } from "../../src/html/assets/canvas.js";
import { formatBytes, formatCount, formatDuration, formatTime, formatTimes, escapeText, unescapeJson } from "../../src/html/assets/text.js";
import { formatHash, makeView, parseHash } from "../../src/html/assets/view.js";

/** Creates a view whose animation frames run only when the test calls `frame()`. */
function manualView(end) {
  const frames = [];
  const view = makeView((callback) => frames.push(callback));
  view.setEnd(end);
  const frame = () => frames.splice(0).forEach((callback) => callback());
  frame();
  return { view, frame };
}

test("changes are coalesced per frame", () => {
  const { view, frame } = manualView(10e9);
  const events = [];
  view.on("window", () => events.push("window"));
  const stop = view.on("select", () => events.push("select"));
  view.setWindow(1e9, 2e9);
  view.pan(0.5);
  view.select({ row: 3 });
  view.select({ value: 4 });
  assert.deepEqual(events, []);
  frame();
  assert.deepEqual(events.sort(), ["select", "window"]);
  assert.deepEqual([view.selection.row, view.selection.value], [3, 4]);
  stop();
  view.setWindow(1.5e9, 2.5e9);
  view.clear();
  frame();
  assert.equal(events.length, 2);
});

test("window is clamped and never empty", () => {
  const { view } = manualView(10e9);
  view.setWindow(-5e9, 1e9);
  assert.deepEqual(view.window, { from: 0, to: 6e9 });
  view.setWindow(9e9, 12e9);
  assert.deepEqual(view.window, { from: 7e9, to: 10e9 });
  view.pan(10);
  assert.deepEqual(view.window, { from: 7e9, to: 10e9 });
  view.setWindow(5e9, 5e9);
  assert.equal(view.window.to - view.window.from, 1000);
  view.setWindow(NaN, 3);
  assert.equal(view.window.from, 5e9);
  view.reset();
  assert.deepEqual(view.window, { from: 0, to: 10e9 });
});

test("zoom keeps the anchor time fixed", () => {
  const { view } = manualView(10e9);
  view.zoom(0.5, 4e9);
  assert.deepEqual(view.window, { from: 2e9, to: 7e9 });
  view.zoom(100, 3e9);
  assert.deepEqual(view.window, { from: 0, to: 10e9 });
});

test("throwing listener does not stop the others", (context) => {
  context.mock.method(console, "error", () => {});
  const { view, frame } = manualView(10e9);
  let calls = 0;
  view.on("window", () => {
    throw new Error("broken");
  });
  view.on("window", () => (calls += 1));
  view.setWindow(1e9, 2e9);
  frame();
  assert.equal(calls, 1);
});

test("view round-trips through the URL fragment", () => {
  const { view } = manualView(30e9);
  view.setWindow(5.123456789e9, 8e9);
  view.select({ row: 17, value: 3, time: 6.3e9 });
  const hash = formatHash(view);
  assert.equal(hash, "t=5.123456789-8&row=17&value=3&time=6.3");
  const { window, selection } = parseHash(`#${hash}`);
  assert.ok(Math.abs(window.from - 5.123456789e9) < 1 && window.to === 8e9);
  assert.deepEqual(selection, { row: 17, value: 3, time: 6.3e9 });
  for (const other of ["", "#", "#metrics", "#t=1", "#row=x", "#row=1&x=2", "#t=1-2-3"]) assert.equal(parseHash(other), null, other);
});

test("window in event order follows the time window, and is in the URL fragment", () => {
  const { view } = manualView(30e9);
  view.setColumnTimes(Float64Array.from({ length: 300 }, (_, event) => Math.floor(event / 10) * 1e9));
  view.setAxis("order");
  assert.equal(formatHash(view), "events=0.0-300.0");

  view.setWindow(5e9, 6e9);
  assert.deepEqual(view.order.window, { from: 49, to: 70 });
  view.order.setWindow(100, 120);
  assert.deepEqual(view.window, { from: 5e9, to: 6e9 });
  assert.deepEqual(parseHash(formatHash(view)).events, { from: 100, to: 120 });

  view.switchAxis("time");
  assert.equal(formatHash(view), "t=9.9-12.1");
});

test("unsafe text is escaped and truncated", () => {
  assert.equal(escapeText("a\u202eb\u0000\u001b[31m\ufeff\u2066\n\u200b\ud800"), "a\\u{202e}b\\u{0}\\u{1b}[31m\\u{feff}\\u{2066}\\u{a}\u200b\\u{d800}");
  for (const joined of ["می\u200cخواهم", "👩\u200d💻"]) assert.equal(escapeText(joined), joined);
  assert.equal(escapeText("naïve → 日本"), "naïve → 日本");
  assert.equal(escapeText("x".repeat(12345), 3), "xxx… (12,345 characters)");
  assert.equal(escapeText(null), "null");
});

test("escapes in JSON become text, unless that would change the JSON", () => {
  assert.equal(unescapeJson(String.raw`"\u041f\ud83d\ude00 \\u041f \u0022\u000a"`), String.raw`"П😀 \\u041f \u0022\u000a"`);
});

test("times get as many decimals as tell them apart", () => {
  assert.deepEqual(formatTimes([10e6, 10e6, 20e6]).map(parseFloat), [0.01, 0.01, 0.02]);
  assert.deepEqual(formatTimes([10e6, 10.02e6]), ["0.01000\u00a0s", "0.01002\u00a0s"]);
});

test("numbers are formatted with units", () => {
  assert.equal(formatTime(6307000000), "6.307\u00a0s");
  assert.equal(formatTime(NaN), "never");
  assert.deepEqual([0, 12, 1500, 81_200_000, 1.4e9, 125e9, -3e6, NaN].map(formatDuration), ["0\u00a0s", "12\u00a0ns", "1.50\u00a0µs", "81.2\u00a0ms", "1.40\u00a0s", "2\u00a0min 5\u00a0s", "-3\u00a0ms", "–"]);
  assert.deepEqual([0, 999, 12345, 1234567.8, 0.512, NaN].map(formatCount), ["0", "999", "12,345", "1,234,568", "0.51", "–"]);
  assert.deepEqual([0, 512, 1536, 5 << 20].map(formatBytes), ["0\u00a0B", "512\u00a0B", "1.50\u00a0KiB", "5\u00a0MiB"]);
});

test("dropped message ends between its receiver and the track before it", () => {
  const tracks = [0, 100, 200].map((middle) => ({ middle }));
  const messages = { src: [0, 2], dest: [2, 0], sent: [0, 0], endTime: [9, 9], outcome: [2, 2], reason: [0, 0] };
  const frame = { axis: { messages }, run: { messages, reasons: ["partition"] }, pixel: (x) => x, top: 0, left: 0, right: 99 };
  const ends = [0, 1].map((row) => messageArrow(frame, { tracks, trackIndex: [0, 1, 2] }, row).y2);
  assert.deepEqual(ends, [155, 45]);
});

test("long names keep the ending that tells them apart", () => {
  const context = { measureText: (text) => ({ width: 8 * text.length }) };
  assert.equal(fitText(context, "storage-replica-12", 64, 2), "stora…12");
});
