// What the parts of a page work out of a run: pure functions, on runs of the real thing.

import assert from "node:assert/strict";
import { test } from "node:test";
import { binsOver, quantilesPerBin, roundValues } from "../../src/page/assets/bins.js";
import { causesOf, effectsOf } from "../../src/page/assets/causes.js";
import { prettyJson } from "../../src/page/assets/details.js";
import { faultsOf, isCut, statesAt } from "../../src/page/assets/faults.js";
import { maskOf } from "../../src/page/assets/filter.js";
import { linksWithin } from "../../src/page/assets/links.js";
import { CELLS, cellOf } from "../../src/page/assets/matrix.js";
import { densityOf, neighbourOf, rowsInWindow } from "../../src/page/assets/messages.js";
import { linesOf } from "../../src/page/assets/operations.js";
import { pathOf, tellingRow, windowOf } from "../../src/page/assets/path.js";
import { load, reportOf, runWith } from "./runs.mjs";

const rowsOf = ({ messages }, wanted) => Array.from(messages.sent.keys()).filter(wanted);

test("a window has exactly the messages that were in flight in it, and counts them by track", async () => {
  const run = await load(reportOf("large"));
  const { sent, ended, src } = run.messages;
  const mask = maskOf(run, { kind: -1, end: 3, dropped: false, rows: null, clients: "each" });
  for (const window of [{ from: 0, to: run.end }, { from: 4e9, to: 4.02e9 }, { from: 19e9, to: 20e9 }]) {
    for (const shown of [null, mask]) {
      const isIn = (row) => sent[row] <= window.to && !(ended[row] < window.from) && (!shown || shown[row]);
      assert.deepEqual(rowsInWindow(run.messages, window, shown, Infinity).rows, rowsOf(run, isIn));
    }
  }
  const whole = { from: 0, to: run.end + 1 };
  const density = densityOf(run.messages, whole, null, Int32Array.from(run.ends.keys()), run.ends.length, 50);
  const sentBy = density.sent.subarray(7 * 50, 8 * 50).reduce((sum, count) => sum + count, 0);
  assert.equal(sentBy, rowsOf(run, (row) => src[row] === 7).length);
});

test("a filter leaves the messages of a type, of a node, the dropped ones, and those between nodes", async () => {
  const run = await load(reportOf("lost"));
  const { kind, src, dest, fate } = run.messages;
  const everything = { kind: -1, end: -1, dropped: false, rows: null, clients: "each" };
  const left = (filter) => rowsOf(run, (row) => maskOf(run, { ...everything, ...filter })[row]);
  assert.equal(maskOf(run, everything), null);
  assert.deepEqual(left({ kind: 2 }), rowsOf(run, (row) => kind[row] === 2));
  assert.deepEqual(left({ end: 4 }), rowsOf(run, (row) => src[row] === 4 || dest[row] === 4));
  assert.deepEqual(left({ dropped: true }), rowsOf(run, (row) => fate[row] === 2));
  assert.deepEqual(left({ clients: "hidden" }), rowsOf(run, (row) => src[row] < 5 && dest[row] < 5));
  assert.deepEqual(left({ rows: [3, 9] }), [3, 9]);
  const first = neighbourOf(run, [4], -1, 1, null);
  assert.equal(first, left({ end: 4 })[0]);
  assert.equal(neighbourOf(run, [4], first, -1, null), -1);
});

test("the path of a lost message ends where a partition cut it off", async () => {
  const run = await load(reportOf("lost"));
  const path = pathOf(run, run.spread.indexOf("4"));
  const names = (ends) => ends.map((end) => run.ends[end].name);
  assert.deepEqual(names(path.steps.map((step) => step.end)), ["n2", "n1", "n0", "n3"]);
  assert.deepEqual(names(path.steps.map((step) => step.source)), ["c3", "n2", "n1", "n0"]);
  assert.deepEqual([names(path.never), path.missing], [["n4"], []]);
  const row = tellingRow(run, path, run.endOf("n4"));
  assert.deepEqual([run.messages.fate[row], run.messages.dest[row]], [2, run.endOf("n4")]);
  const window = windowOf(run, path);
  assert.ok(window.from < path.from && window.to > path.to);
});

test("the path of a message that was lost with killed nodes tells when they went down", async () => {
  const run = await load(reportOf("killed"));
  const { missing, never, to } = pathOf(run, 0);
  assert.equal(never.length, 0);
  assert.deepEqual([...new Set(missing.map(({ down }) => down.by))], ["nemesis-kill-1"]);
  assert.ok(windowOf(run, pathOf(run, 0)).to > missing[0].down.from && missing[0].down.from > to);
  assert.equal(cellOf(run, 0, 0), CELLS.missing);
});

test("a message has the reply to it among its effects, and the reply has it as its cause", async () => {
  const run = await load(reportOf("valid"));
  const { cause, src, dest, ended, sent } = run.messages;
  const replies = rowsOf(run, (row) => cause[row] >= 0);
  assert.ok(replies.length > 50);
  for (const row of replies) {
    assert.equal(causesOf(run, row).reply, cause[row]);
    assert.ok(effectsOf(run, cause[row]).replies.includes(row));
    for (const before of causesOf(run, row).before) assert.ok(dest[before] === src[row] && ended[before] <= sent[row]);
  }
});

test("faults that overlap stand in different lanes; nodes are down, paused and cut off when faults say so", async () => {
  const run = await load(reportOf("stormy"));
  const { all, lanes } = faultsOf(run);
  const open = all.filter((fault) => !fault.crowded);
  for (const one of open) {
    const meets = (other) => other !== one && other.lane === one.lane && other.from < one.to && one.from < other.to;
    assert.ok(one.lane < lanes && !open.some(meets), one.name);
  }
  const pause = all.find((fault) => fault.action === "pause");
  assert.ok(statesAt(run, run.endOf(pause.nodes[0]), pause.from).some((state) => state.by === pause.name));
  const cut = all.find((fault) => fault.action === "cut" && fault.sides?.length === 2);
  const [a, b] = cut.sides.map(([name]) => run.endOf(name));
  assert.ok(isCut(run, a, b, cut.from) && isCut(run, b, a, cut.from) && !isCut(run, a, b, run.end));
  const { fate, why, src, dest } = run.messages;
  for (const row of rowsOf(run, (row) => fate[row] === 2 && run.reasons[why[row]] === "cut")) {
    assert.ok(isCut(run, src[row], dest[row], run.messages.ended[row]), `message ${row}`);
  }
});

test("operations of a line follow each other, and every operation has its line", async () => {
  const run = await load(reportOf("stormy"));
  const { invoked, completed, count, node } = run.operations;
  const lines = linesOf(run);
  assert.equal(lines.reduce((sum, line) => sum + line.rows.length, 0), count);
  for (const { rows, node: own } of lines) {
    assert.ok(rows.every((row, i) => node[row] === own && (i === 0 || invoked[row] >= (completed[rows[i - 1]] || 0))));
  }
});

test("links count the messages, bytes and drops of a window", async () => {
  const run = await load(reportOf("lost"));
  const { src, dest, sent, fate } = run.messages;
  const window = { from: 1e9, to: 4e9 };
  const link = linksWithin(run, window).get(3 * run.ends.length + 4);
  const rows = rowsOf(run, (row) => src[row] === 3 && dest[row] === 4 && sent[row] >= window.from && sent[row] <= window.to);
  assert.deepEqual([link.messages, link.dropped], [rows.length, rows.filter((row) => fate[row] === 2).length]);
  assert.ok(link.dropped > 0);
});

test("bins and marks of an axis are round numbers that cover it", () => {
  const bins = binsOver({ from: 0.93e9, to: 5.1e9 }, 50);
  assert.deepEqual([bins.width, bins.start, bins.count], [1e8, 9e8, 42]);
  assert.deepEqual(roundValues(0.2, 1.1, 5), { step: 0.2, at: [1, 2, 3, 4, 5].map((n) => n * 0.2) });
  const quantiles = quantilesPerBin([1e8, 2e8, 3e8, 2.5e9], [5, 1, 3, 9], binsOver({ from: 0, to: 3e9 }, 3), [0.5, 1]);
  assert.deepEqual(quantiles, [[3, NaN, 9], [5, NaN, 9]]);
});

test("JSON is laid out as it stands: long numbers, repeated keys, strings with anything in them, torn ends", () => {
  const pretty = (json) => prettyJson(json).replaceAll("\n", "|");
  assert.equal(pretty('{"a":12345678901234567890,"a":[1,2 , 3],"b":{}}'), '{|  "a": 12345678901234567890,|  "a": [1, 2, 3],|  "b": {}|}');
  assert.equal(pretty('{"s":"{,:\\"}","t":[["x"]]}'), '{|  "s": "{,:\\"}",|  "t": [|    [|      "x"|    ]|  ]|}');
  assert.equal(pretty('{"torn":"yes, i'), '{|  "torn": "yes, i');
  assert.equal(prettyJson(`"${"x".repeat(2e6)}"`).length, 2e6 + 2);
});

test("the lag of logs over time is that of the verdict's figures, send by send", async () => {
  const args = "-w kafka --builtin broken-kafka-reuses-offsets --sim --latency 20 --rate 50 --time-limit 4 --seed 1".split(" ");
  const { operations: { sends, lags, f, fIndex }, report: { figures } } = await load(reportOf(runWith(args, { status: 1 })));
  const shown = lags.filter(Number.isFinite);
  assert.ok(sends.every((one) => f[fIndex[one]] === "send") && figures["kafka.unseen"] > 0);
  assert.deepEqual([sends.length, sends.length - shown.length, Math.max(...shown) / 1e6], ["sent", "unseen", "lag.max"].map((name) => figures[`kafka.${name}`]));
});
