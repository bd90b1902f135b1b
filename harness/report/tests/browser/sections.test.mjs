// Tests the pure functions behind the report's sections, using the data of real runs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { assertionMarks, assertionTooltip } from "../../src/html/assets/assertions.js";
import { TimeAxis } from "../../src/html/assets/axis.js";
import { logTicks, makeBins, quantilesPerBin, niceTicks } from "../../src/html/assets/bins.js";
import { findCauses, findEffects } from "../../src/html/assets/causes.js";
import { prettyJson } from "../../src/html/assets/details.js";
import { payloadText } from "../../src/html/assets/event-text.js";
import { faultModel, isPartitioned, statesAt } from "../../src/html/assets/faults.js";
import { filterMask } from "../../src/html/assets/filter.js";
import { linksWithin } from "../../src/html/assets/links.js";
import { CELLS, cellState } from "../../src/html/assets/matrix.js";
import { messageDensity, adjacentMessage, rowsInWindow } from "../../src/html/assets/messages.js";
import { operationLanes } from "../../src/html/assets/operations.js";
import { lossEvents } from "../../src/html/assets/evidence.js";
import { valuePath, mostRelevantRow, pathWindow } from "../../src/html/assets/path.js";
import { layOutTracks } from "../../src/html/assets/tracks.js";
import { load, reportPath, runWith } from "./runs.mjs";

const rowsWhere = ({ messages }, predicate) => Array.from(messages.sent.keys()).filter(predicate);

test("window queries match a linear scan", async () => {
  const run = await load(reportPath("large"));
  const { sent, endTime, src } = run.messages;
  const mask = filterMask(run, { endpoint: 3, rows: null });
  for (const window of [{ from: 0, to: run.end }, { from: 4e9, to: 4.02e9 }, { from: 19e9, to: 20e9 }]) {
    for (const activeMask of [null, mask]) {
      const isIn = (row) => sent[row] <= window.to && !(endTime[row] < window.from) && (!activeMask || activeMask[row]);
      assert.deepEqual(rowsInWindow(run.messages, window, activeMask, Infinity).rows, rowsWhere(run, isIn));
    }
  }
  const whole = { from: 0, to: run.end + 1 };
  const density = messageDensity(run.messages, whole, null, Int32Array.from(run.endpoints.keys()), run.endpoints.length, 50);
  const sentBy = density.sent.subarray(7 * 50, 8 * 50).reduce((sum, count) => sum + count, 0);
  assert.equal(sentBy, rowsWhere(run, (row) => src[row] === 7).length);
});

test("both sides of a disagreement are marked on their tracks", async () => {
  const run = await load(reportPath("disagreed"));
  const layout = layOutTracks(run, 400);
  const frame = { run, axis: new TimeAxis(run), from: 0, to: run.end, left: 0, right: 1000, top: 0, pixel: (time) => (1000 * time) / run.end };
  const marks = assertionMarks(frame, layout).sort((a, b) => a.y - b.y);
  assert.deepEqual(marks.map(({ y }) => y), layout.tracks.slice(0, 2).map(({ middle }) => middle));
  const { lines } = assertionTooltip(marks, marks[1].x, marks[1].y);
  assert.deepEqual([lines[0], lines[3]], ["failed assertion: one leader per term", 'value "n1"']);
  assert.deepEqual(assertionMarks({ ...frame, from: run.end - 1 }, layout), []);
});

test("each filter selects the matching messages", async () => {
  const run = await load(reportPath("lost"));
  const { src, dest } = run.messages;
  const noFilter = { endpoint: -1, type: -1, rows: null };
  const passing = (filter) => rowsWhere(run, (row) => filterMask(run, { ...noFilter, ...filter })[row]);
  assert.equal(filterMask(run, noFilter), null);
  assert.deepEqual(passing({ endpoint: 4 }), rowsWhere(run, (row) => src[row] === 4 || dest[row] === 4));
  assert.deepEqual(passing({ rows: [3, 9] }), [3, 9]);
  const first = adjacentMessage(run, [4], -1, 1, null);
  assert.equal(first, passing({ endpoint: 4 })[0]);
  assert.equal(adjacentMessage(run, [4], first, -1, null), -1);
});

test("path of a lost value ends at the partition", async () => {
  const run = await load(reportPath("lost"));
  const path = valuePath(run, run.propagation.indexOf("4"));
  const names = (endpoints) => endpoints.map((endpoint) => run.endpoints[endpoint].name);
  assert.deepEqual(names(path.steps.map((step) => step.endpoint)), ["n2", "n1", "n0", "n3"]);
  assert.deepEqual(names(path.steps.map((step) => step.source)), ["c3", "n2", "n1", "n0"]);
  assert.deepEqual([names(path.unreached), path.missing], [["n4"], []]);
  const row = mostRelevantRow(run, path, run.endpointIndex("n4"));
  assert.deepEqual([run.messages.outcome[row], run.messages.dest[row]], [2, run.endpointIndex("n4")]);
  const window = pathWindow(run, path);
  assert.ok(window.from < path.from && window.to > path.to);
});

test("path names the kill that lost a value", async () => {
  const run = await load(reportPath("killed"));
  const { missing, unreached, to } = valuePath(run, 0);
  assert.equal(unreached.length, 0);
  assert.deepEqual([...new Set(missing.map(({ down }) => down.faultName))], ["nemesis-kill-1"]);
  const events = lossEvents(run, valuePath(run, 0)).sort((a, b) => a - b);
  assert.ok(pathWindow(run, valuePath(run, 0), events).to > missing[0].down.to && missing[0].down.from > to);
  assert.equal(cellState(run, 0, 0), CELLS.missing);
});

test("requests and replies are linked both ways", async () => {
  const run = await load(reportPath("valid"));
  const { request, src, dest, endTime, sent } = run.messages;
  const replies = rowsWhere(run, (row) => request[row] >= 0);
  assert.ok(replies.length > 50);
  for (const row of replies) {
    assert.equal(findCauses(run, row).request, request[row]);
    assert.ok(findEffects(run, request[row]).replies.includes(row));
    for (const before of findCauses(run, row).before) assert.ok(dest[before] === src[row] && endTime[before] <= sent[row]);
  }
});

test("fault lanes and node states match the faults", async () => {
  const run = await load(reportPath("allFaults"));
  const { all, lanes } = faultModel(run);
  const placed = all.filter((fault) => !fault.overflow);
  for (const fault of placed) {
    const overlaps = (other) => other !== fault && other.lane === fault.lane && other.from < fault.to && fault.from < other.to;
    assert.ok(fault.lane < lanes && !placed.some(overlaps), fault.name);
  }
  const pause = all.find((fault) => fault.action === "pause");
  assert.ok(statesAt(run, run.endpointIndex(pause.nodes[0]), pause.from).some((state) => state.faultName === pause.name));
  const partition = all.find((fault) => fault.action === "partition" && fault.sides?.length === 2);
  const [a, b] = partition.sides.map(([name]) => run.endpointIndex(name));
  assert.ok(isPartitioned(run, a, b, partition.from) && isPartitioned(run, b, a, partition.from) && !isPartitioned(run, a, b, run.end));
  const { outcome, reason, src, dest } = run.messages;
  for (const row of rowsWhere(run, (index) => outcome[index] === 2 && run.reasons[reason[index]] === "partition")) {
    assert.ok(isPartitioned(run, src[row], dest[row], run.messages.endTime[row]), `message ${row}`);
  }
});

test("lanes hold all operations without overlap", async () => {
  const run = await load(reportPath("allFaults"));
  const { invoked, completed, count, node } = run.operations;
  const lanes = operationLanes(run);
  assert.equal(lanes.reduce((sum, lane) => sum + lane.rows.length, 0), count);
  for (const { rows, node: laneNode } of lanes) {
    assert.ok(rows.every((row, i) => node[row] === laneNode && (i === 0 || invoked[row] >= (completed[rows[i - 1]] || 0))));
  }
});

test("links count messages and drops in a window", async () => {
  const run = await load(reportPath("lost"));
  const { src, dest, sent, outcome } = run.messages;
  const window = { from: 1e9, to: 4e9 };
  const link = linksWithin(run, window).get(3 * run.endpoints.length + 4);
  const rows = rowsWhere(run, (row) => src[row] === 3 && dest[row] === 4 && sent[row] >= window.from && sent[row] <= window.to);
  assert.deepEqual([link.messages, link.dropped], [rows.length, rows.filter((row) => outcome[row] === 2).length]);
  assert.ok(link.dropped > 0);
});

test("bins and ticks are round numbers", () => {
  const bins = makeBins({ from: 0.93e9, to: 5.1e9 }, 50);
  assert.deepEqual([bins.width, bins.start, bins.count], [1e8, 9e8, 42]);
  assert.deepEqual(niceTicks(0.2, 1.1, 5), { step: 0.2, ticks: [1, 2, 3, 4, 5].map((n) => n * 0.2) });
  const quantiles = quantilesPerBin([1e8, 2e8, 3e8, 2.5e9], [5, 1, 3, 9], makeBins({ from: 0, to: 3e9 }, 3), [0.5, 1]);
  assert.deepEqual(quantiles, [[3, NaN, 9], [5, NaN, 9]]);
});

test("pretty-printing preserves the JSON text", () => {
  const pretty = (json) => prettyJson(json).replaceAll("\n", "|");
  assert.equal(pretty('{"a":12345678901234567890,"a":[1,2 , 3],"b":{}}'), '{|  "a": 12345678901234567890,|  "a": [1, 2, 3],|  "b": {}|}');
  assert.equal(pretty('{"s":"{,:\\"}","t":[["x"]]}'), '{|  "s": "{,:\\"}",|  "t": [|    [|      "x"|    ]|  ]|}');
  assert.equal(pretty('{"torn":"yes, i'), '{|  "torn": "yes, i');
  assert.equal(prettyJson(`"${"x".repeat(2e6)}"`).length, 2e6 + 2);
});

test("rows show the payload without the envelope", () => {
  assert.equal(payloadText('{"msg_id": 3, "key": 12345678901234567890, "type": "cas", "to": [1, {"type": 2}], "in_reply_to": 1}'), 'key=12345678901234567890 to=[1,{"type":2}]');
  assert.equal(payloadText('{"a b":"x, \\"}","torn":[1,2'), '"a b":"x, \\"}" torn=[1,2');
  assert.equal(payloadText('{"type":"init_ok"}'), "");
  assert.equal(payloadText("not JSON"), "not JSON");
});

test("partition is labeled in words on its smaller side", async () => {
  const run = await load(reportPath("lost"));
  const labels = ["n0", "n4"].map((name) => statesAt(run, run.endpointIndex(name), 2e9).map(({ label }) => label));
  assert.deepEqual(labels, [[], ["cut off from n0, n1, n2, n3"]]);
});

test("a missed limit counts from the start of each value", async () => {
  const run = await load(reportPath("slow"));
  const time = run.propagation.values.invoked[2] + 550e6;
  assert.deepEqual(valuePath(run, 2).deadlines, [{ condition: "broadcast.propagation.time-to-all.max < 550ms", time }]);

  const limits = ["broadcast.stable-latency.max < 1m", "broadcast.stable-latency.max > 1m", "ops.read.latency.max < 0s"];
  const args = "-w broadcast --builtin flood --sim --time-limit 2 --seed 1".split(" ");
  const other = await load(reportPath(runWith([...args, ...limits.flatMap((limit) => ["--assert", limit])], { status: 1 })));
  assert.deepEqual(other.latencyLimits, []);
});

test("lag chart agrees with the lag metrics", async () => {
  const args = "-w kafka --builtin broken-kafka-reuses-offsets --sim --run-to-end --latency 20 --rate 50 --time-limit 4 --seed 1".split(" ");
  const { operations: { sends, lags, f, fIndex }, report: { metrics } } = await load(reportPath(runWith(args, { status: 1 })));
  const finite = lags.filter(Number.isFinite);
  assert.ok(sends.every((index) => f[fIndex[index]] === "send") && metrics["kafka.unseen"] > 0);
  assert.deepEqual([sends.length, sends.length - finite.length, Math.max(...finite) / 1e6], ["sent", "unseen", "lag.max"].map((name) => metrics[`kafka.${name}`]));
});

test("a logarithmic axis has ticks at 2 and 5, and labels them if there is room", () => {
  const ticks = [100, 200, 500, 1000];
  assert.deepEqual(logTicks(2, 3, 150), { ticks, labeled: ticks });
  assert.deepEqual(logTicks(2, 3, 20), { ticks, labeled: [100, 1000] });
});
